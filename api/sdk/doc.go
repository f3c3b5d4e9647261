// Package sdk encrypts, signs and hashes for a program that has nothing to set up:
//
//	app, err := sdk.Open(ctx, sdk.Config{Name: "shop", Contexts: []string{"user-pii"}})
//	sealed, err := app.Encrypt(ctx, "user-pii", []byte("hello"))
//	opened, err := app.Decrypt(ctx, "user-pii", sealed)
//
// Open finds the tokens that were saved for the program. On the machine of a developer who has run 'cryptoserve login' once, it registers
// a program that is new. The tokens renew themselves, and any number of processes may share them. When a node dies, another one is asked.
//
// # Errors
//
// An error says what to do. Test for its kind with errors.Is, as in errors.Is(err, sdk.ErrForbidden).
//
// # Without a call
//
// Hash, MAC and their hash.Hash shapes compute here. Seal and Open work as Encrypt and Decrypt, and where an administrator allows it for the
// context they do so here, with a key that a node gives out for some minutes: hundreds of thousands of messages a second instead of
// thousands.
package sdk

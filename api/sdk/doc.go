// Package sdk is the high-level Go SDK for encryption, signing and hashing:
//
//	app, err := sdk.Open(ctx, sdk.Config{Name: "shop", Contexts: []string{"user-pii"}})
//	ciphertext, err := app.Encrypt(ctx, "user-pii", []byte("hello"))
//	plaintext, err := app.Decrypt(ctx, "user-pii", ciphertext)
//
// Open loads the application's saved tokens. If there are none and the developer has run 'cryptoserve login', it
// registers the application. Tokens are refreshed automatically and can be shared between processes. Requests fail over
// to another node when a node is unavailable.
//
// # Errors
//
// Error messages include a suggested fix. Test for an error kind with errors.Is, as in errors.Is(err, sdk.ErrForbidden).
//
// Each distinct server warning is logged once with log/slog, or passed to Config.Client.OnWarning if that is set.
//
// # Batches
//
// EncryptBatch, DecryptBatch, RewrapBatch and MACBatch process many values per request. Config.Coalesce gives
// concurrent Encrypt and Decrypt calls a similar throughput. Package sqlcolumn encrypts columns for database/sql.
//
// # Local operations
//
// Hash, MAC, NewHash and NewMAC run locally. App.Seal and App.Open are equivalent to Encrypt and Decrypt, but they run
// locally with a short-lived key issued by a node if an administrator has allowed that for the encryption context. This
// raises throughput from thousands to hundreds of thousands of messages per second.
package sdk

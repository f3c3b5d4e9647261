// Package passkey implements a WebAuthn Level 3 relying party: it generates ceremony options and verifies authenticator
// responses. The engine manages users and sessions and decides what a passkey permits.
//
// Starting a ceremony returns a Ceremony. The page passes its Options to the browser and sends its State back with the
// response, to any node. The state is encrypted and valid for five minutes. The passkey's replicated record ensures
// that each challenge is used only once. Credentials are discoverable, and user verification is always required.
// Attestation is not requested, because nothing depends on the authenticator model.
//
// Every rejected response returns the same message to the user, with a cause in the error chain for the audit log.
package passkey

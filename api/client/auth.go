package client

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/http"

	"cryptoserve/api/wire"
)

// The codes that RedeemDevice is refused with while a sign-in is no session.
const (
	CodeDevicePending = "authorization-pending" // ask again after the interval
	CodeSlowDown      = "slow-down"             // and not so often
	CodeDeviceExpired = "expired"
	CodeDeviceDenied  = "access-denied"
)

// Providers lists the identity providers that a browser can sign in at. It needs no token.
func (c *Client) Providers(ctx context.Context) ([]wire.Provider, error) {
	ways, err := c.SignInWays(ctx)
	return ways.Providers, err
}

// BeginPasskeySignIn begins a sign-in with a passkey, and SignInWithPasskey ends it. They need no token.
func (c *Client) BeginPasskeySignIn(ctx context.Context) (wire.PasskeyCeremony, error) {
	return call[wire.PasskeyCeremony](ctx, c, operation{
		method: http.MethodPost, endpoint: apiPath("auth/passkey/begin"), body: wire.BeginPasskeySignInRequest{},
	})
}

// BeginPasskeyConfirmation begins to show the passkey of the token's user, whose role needs one. ConfirmWithPasskey ends it with another session.
func (c *Client) BeginPasskeyConfirmation(ctx context.Context) (wire.PasskeyCeremony, error) {
	return call[wire.PasskeyCeremony](ctx, c, post(apiPath("auth/passkey/begin"), wire.BeginPasskeySignInRequest{Confirm: true}))
}

// ConfirmWithPasskey replaces the session of the token by one that was made with a passkey.
func (c *Client) ConfirmWithPasskey(ctx context.Context, req wire.PasskeyAnswer) (wire.SessionResponse, error) {
	return call[wire.SessionResponse](ctx, c, post(apiPath("auth/passkey"), req))
}

// ProveKey returns the proof that registers a key for an application: what wire.ApplicationKey has as Proof. Tenant and application
// are names or ids. The key itself is not sent.
func ProveKey(key crypto.Signer, tenant, application string) (string, error) {
	const longest = 64 // characters of a common name: RFC 5280
	if name := []rune(application); len(name) > longest {
		application = string(name[:longest])
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{Organization: []string{tenant}, CommonName: application},
	}, key)
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})), nil
}

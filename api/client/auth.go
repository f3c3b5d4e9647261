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

// Error codes that RedeemDevice returns for a device login that has not been approved.
const (
	CodeDevicePending = "authorization-pending" // poll again after the interval
	CodeSlowDown      = "slow-down"             // poll less often
	CodeDeviceExpired = "expired"
	CodeDeviceDenied  = "access-denied"
)

// Providers lists the identity providers available for browser login. It requires no token.
func (c *Client) Providers(ctx context.Context) ([]wire.Provider, error) {
	ways, err := c.SignInWays(ctx)
	return ways.Providers, err
}

// BeginPasskeySignIn starts a passkey login, which SignInWithPasskey completes. Neither requires a token.
func (c *Client) BeginPasskeySignIn(ctx context.Context) (wire.PasskeyCeremony, error) {
	return call[wire.PasskeyCeremony](ctx, c, operation{
		method: http.MethodPost, endpoint: apiPath("auth/passkey/begin"), body: wire.BeginPasskeySignInRequest{},
	})
}

// BeginPasskeyConfirmation starts step-up authentication for a logged-in user whose role requires a passkey.
// ConfirmWithPasskey completes it.
func (c *Client) BeginPasskeyConfirmation(ctx context.Context) (wire.PasskeyCeremony, error) {
	return call[wire.PasskeyCeremony](ctx, c, post(apiPath("auth/passkey/begin"), wire.BeginPasskeySignInRequest{Confirm: true}))
}

// ConfirmWithPasskey replaces the current session with a passkey-authenticated session.
func (c *Client) ConfirmWithPasskey(ctx context.Context, req wire.PasskeyAnswer) (wire.SessionResponse, error) {
	return call[wire.SessionResponse](ctx, c, post(apiPath("auth/passkey"), req))
}

// ProveKey returns a proof of possession for key: a PEM certificate request that names the tenant and the application,
// each by name or ID. Pass it as wire.ApplicationKey.Proof when registering the public key for that application. The
// proof does not contain the private key.
func ProveKey(key crypto.Signer, tenant, application string) (string, error) {
	const longest = 64 // maximum common name length (RFC 5280)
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

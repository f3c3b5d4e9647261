package sdk

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
)

// obsolete reports whether the rejected credential in settings can be replaced without undoing a revocation: either the
// appliance was set up again, or the refresh token of an application that was never revoked has expired.
func (c *Config) obsolete(ctx context.Context, settings credentials.Settings, login *credentials.Session) bool {
	if !settings.UseSession(login) {
		return false
	}
	developer, err := c.newClient(settings, client.StaticToken(login.Token))
	if err != nil {
		return false
	}
	defer developer.CloseIdleConnections()
	saved := settings.App
	// A new CA alone may be a rotation, and a new tenant alone a login to another tenant.
	if tenant := claimsOf(saved.AccessToken).Tenant; tenant != "" && !sameCA(saved.CA, login.CA) {
		if user, err := developer.WhoAmI(ctx); err == nil && user.TenantID != tenant {
			return true
		}
	}
	if expiry := claimsOf(saved.RefreshToken).Expiry; saved.ClientKey != nil || expiry == 0 || expiry > time.Now().Unix() {
		return false
	}
	app, err := developer.Application(ctx, saved.AppID)
	return err == nil && app.Status == "active" && app.TokensRevokedAt == ""
}

// sameCA reports whether two "ca" fields are equal, apart from the CAs that the newer file has added.
func sameCA(a, b string) bool {
	if a == "" || b == "" {
		return a == b
	}
	return strings.Contains(a, b) || strings.Contains(b, a)
}

type tokenClaims struct {
	Tenant string `json:"tid"`
	Expiry int64  `json:"exp"`
}

// claimsOf decodes a JWT without verifying it.
func claimsOf(token string) (claims tokenClaims) {
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	if text, err := base64.RawURLEncoding.DecodeString(payload); err == nil {
		_ = json.Unmarshal(text, &claims) // invalid claims stay empty
	}
	return claims
}

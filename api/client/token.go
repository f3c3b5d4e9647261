package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"cryptoserve/api/wire"
)

// ErrNoToken is returned by an authenticated call if the access token is missing or contains invalid characters.
var ErrNoToken = errors.New("client: no usable access token")

// refreshMargin is how long before its expiry an access token is refreshed.
const refreshMargin = 5 * time.Minute

// refreshBackoff is the minimum time between two refresh attempts while the current access token is still valid.
const refreshBackoff = 10 * time.Second

// refreshPatience is how long a call waits for a refresh while the current access token is still valid.
const refreshPatience = 2 * time.Second

// TokenSource supplies the access token for each authenticated attempt. Token must be safe for concurrent use.
type TokenSource interface {
	Token(ctx context.Context) (string, error)
}

// StaticToken is a TokenSource that always returns the same token. Formatting it prints only its length.
type StaticToken string

// Token returns the token.
func (t StaticToken) Token(context.Context) (string, error) { return string(t), nil }

func (t StaticToken) String() string { return fmt.Sprintf("token of %d bytes", len(t)) }

// GoString keeps the token out of %#v.
func (t StaticToken) GoString() string { return t.String() }

// LogValue keeps the token out of structured logs.
func (t StaticToken) LogValue() slog.Value { return slog.StringValue(t.String()) }

// isValidBearerToken reports whether token has valid syntax for an Authorization header (b64token, RFC 6750 section
// 2.1).
func isValidBearerToken(token string) bool {
	for i := range len(token) {
		b := token[i]
		if (b|0x20 < 'a' || b|0x20 > 'z') && (b < '0' || b > '9') && strings.IndexByte("-._~+/=", b) < 0 {
			return false
		}
	}
	return token != ""
}

// Refresh exchanges a refresh token for a new access token and refresh token. The old refresh token is superseded once
// the new one is used. Presenting a superseded token revokes the whole token family. Refresh does not retry a request
// that may already have been executed.
func (c *Client) Refresh(ctx context.Context, refreshToken string) (wire.RefreshResponse, error) {
	if refreshToken == "" {
		return wire.RefreshResponse{}, errors.New("client: a refresh token is required")
	}
	return call[wire.RefreshResponse](ctx, c, operation{
		method: http.MethodPost, endpoint: apiPath("auth/refresh"), body: wire.RefreshRequest{RefreshToken: refreshToken},
		blocksCalls: true,
	})
}

// RefresherConfig configures a Refresher.
type RefresherConfig struct {
	// Client sends the refresh requests. Its TokenSource is not used.
	Client *Client
	// RefreshToken must be the most recently issued refresh token. Using one that has been superseded makes the server
	// revoke all related tokens (the token family).
	RefreshToken string
	// AccessToken is used until 5 minutes before it expires. If it is empty, the first call fetches one.
	AccessToken string
	// Rotated is called with each new pair of tokens, before the access token is used. Calls are never concurrent. The
	// function must persist the refresh token for use after a restart. If Rotated is nil, the tokens are kept only in
	// memory.
	Rotated func(wire.RefreshResponse)
}

// Refresher is a TokenSource that refreshes its access token automatically. It is safe for concurrent use and runs one
// refresh at a time. Use only one Refresher per refresh token family.
type Refresher struct {
	client  *Client
	rotated func(wire.RefreshResponse)
	now     func() time.Time

	mu          sync.Mutex
	access      string
	expiry      time.Time
	refresh     string
	nextRefresh time.Time     // earliest next refresh while the access token is valid
	lastErr     error         // error of the last refresh, or nil
	revoked     bool          // the server rejected the refresh token; do not retry
	inFlight    chan struct{} // closed when the current refresh finishes; nil if idle
}

// NewRefresher returns a Refresher. It does not connect.
func NewRefresher(cfg RefresherConfig) (*Refresher, error) {
	if cfg.Client == nil || cfg.RefreshToken == "" {
		return nil, errors.New("client: a Refresher requires a Client and a refresh token")
	}
	r := &Refresher{
		client: cfg.Client, rotated: cfg.Rotated, now: time.Now,
		access: cfg.AccessToken, expiry: tokenExpiry(cfg.AccessToken), refresh: cfg.RefreshToken,
	}
	return r, nil
}

// Token returns a valid access token, refreshing it if it is about to expire. If the refresh fails while the current
// token is still valid, Token returns that token and retries later.
func (r *Refresher) Token(ctx context.Context) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	if now.Before(r.expiry.Add(-refreshMargin)) || now.Before(r.expiry) && now.Before(r.nextRefresh) {
		return r.access, nil
	}
	if r.revoked {
		if now.Before(r.expiry) {
			return r.access, nil
		}
		return "", r.failure()
	}
	if r.inFlight == nil {
		r.inFlight = make(chan struct{})
		// Finish the refresh even if the call that started it is canceled, because the response contains the next
		// refresh token.
		go r.renew(context.WithoutCancel(ctx), r.refresh, r.inFlight)
	}
	done := r.inFlight

	var useCurrent <-chan time.Time
	if r.expiry.Sub(now) > refreshBackoff {
		useCurrent = time.After(refreshPatience)
	}

	r.mu.Unlock()
	select {
	case <-done:
	case <-useCurrent:
	case <-ctx.Done():
	}
	r.mu.Lock()
	switch {
	case r.now().Before(r.expiry):
		return r.access, nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("client: error waiting for a new access token: %w", context.Cause(ctx))
	default:
		return "", r.failure()
	}
}

// failure returns the reason that no access token is available. The caller must hold r.mu.
func (r *Refresher) failure() error {
	if r.lastErr != nil {
		return fmt.Errorf("client: refresh access token: %w", r.lastErr)
	}
	return fmt.Errorf("client: the new access token has already expired; check the client and server clocks: %w", ErrNoToken)
}

// renew performs one refresh, limited by the client's timeout.
func (r *Refresher) renew(ctx context.Context, refresh string, done chan struct{}) {
	answer, err := r.client.Refresh(ctx, refresh)
	if err == nil && (answer.AccessToken == "" || answer.RefreshToken == "") {
		err = fmt.Errorf("%w: a token is missing", ErrAnswer)
	}
	ends, timeErr := time.Parse(time.RFC3339, answer.ExpiresAt)
	if timeErr != nil {
		ends = tokenExpiry(answer.AccessToken)
	}
	if err == nil && r.rotated != nil {
		r.rotated(answer)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lastErr = err; err == nil {
		r.access, r.expiry, r.refresh = answer.AccessToken, ends, answer.RefreshToken
	}
	// Delay the next refresh after a success too. Otherwise an access token whose lifetime is shorter than
	// refreshMargin would be refreshed on every call.
	r.nextRefresh = r.now().Add(refreshBackoff)
	var apiErr *Error
	r.revoked = errors.As(err, &apiErr) && apiErr.Status == http.StatusUnauthorized
	r.inFlight = nil
	close(done)
}

// tokenExpiry reads the exp claim of a JWT (RFC 7519 section 4.1.4) without verifying the signature, which is the
// server's job. A token that cannot be parsed counts as expired.
func tokenExpiry(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return time.Time{}
	}
	var c struct {
		Exp float64 `json:"exp"` // NumericDate may have a fraction
	}
	if json.Unmarshal(claims, &c) != nil || c.Exp <= 0 || c.Exp > 1<<40 {
		return time.Time{}
	}
	return time.Unix(int64(c.Exp), 0)
}

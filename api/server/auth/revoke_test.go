package auth

import (
	"crypto/sha256"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

func TestIssue(t *testing.T) {
	f := newFixture(t)
	tokens, err := f.issuer.Issue(t.Context(), &usecase.Call{}, f.Application(shop), "")
	if err != nil {
		t.Fatal(err)
	}
	if s, err := f.verifier.Verify(tokens.Access); err != nil || s.ID != shop || s.IssuedAt != start.Unix() {
		t.Errorf("the access token gave %+v, %v", s, err)
	}
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, tokens.Refresh); err != nil {
		t.Errorf("the refresh token: %v", err)
	}
	f.signerErr = fault.New(fault.Conflict, "test", "")
	before := len(f.families)
	if _, err := f.issuer.Issue(t.Context(), &usecase.Call{}, f.Application(shop), ""); !errors.Is(err, fault.Conflict) {
		t.Errorf("an application that signs its own tokens: %v", err)
	}
	if len(f.families) != before {
		t.Error("a family was begun without an access token")
	}
}

// TestNewTokensAreToldFromRevokedOnes checks that a token issued just after a revocation has a later issue time and is
// valid immediately, even if the revocation extends into the future to allow for clock skew.
func TestNewTokensAreToldFromRevokedOnes(t *testing.T) {
	f := newFixture(t)
	until := start.Add(leeway - time.Second)
	f.change(shop, func(a *entity.Application) { a.NotBefore = until.UnixMilli() })
	s, err := f.verifier.Verify(f.accessToken(t, shop))
	if err != nil {
		t.Fatal(err)
	}
	if s.IssuedAt != until.Unix()+1 {
		t.Errorf("issued %d s after the end of the revocation", s.IssuedAt-until.Unix())
	}
	// An hour later, the revocation no longer affects the issue time.
	f.clock.at = start.Add(time.Hour)
	if s, err := f.verifier.Verify(f.accessToken(t, shop)); err != nil || s.IssuedAt != f.clock.at.Unix() {
		t.Errorf("an hour later: %+v, %v", s, err)
	}
	f.change(shop, func(a *entity.Application) { a.NotBefore = f.clock.at.Add(time.Hour).UnixMilli() })
	if _, _, err := f.issuer.IssueAccess(t.Context(), f.Application(shop)); !errors.Is(err, fault.Unavailable) {
		t.Errorf("with clocks an hour apart: %v", err)
	}
}

func TestRevoke(t *testing.T) {
	f := newFixture(t)
	revoke := func(token string) {
		t.Helper()
		if err := f.issuer.Revoke(t.Context(), &usecase.Call{}, token); err != nil {
			t.Errorf("revoke: %v", err)
		}
	}
	first := f.refreshToken(t, shop)
	second, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, first)
	if err != nil {
		t.Fatal(err)
	}
	other := f.refreshToken(t, shop)
	revoke(first) // a used token can still revoke its family
	_, err = f.issuer.Refresh(t.Context(), &usecase.Call{}, second.Refresh)
	wantUnauthenticated(t, err, nil)
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, other); err != nil {
		t.Errorf("another family: %v", err)
	}

	session, hash := NewSessionToken()
	f.sessions[hash] = &rbac.Subject{Kind: rbac.KindUser, ID: "user-1", Session: hash, Expires: start.Add(time.Hour)}
	revoke(session)
	_, err = f.verifier.Authenticate("Bearer " + session)
	wantUnauthenticated(t, err, errNoSession)

	access := f.accessToken(t, shop)
	revoke(access)
	want := &entity.RevokedToken{
		Token: sha256.Sum256([]byte(access)), Tenant: "tenant-1", Application: shop, ExpiresAt: start.Add(AccessLifetime).UnixMilli(),
	}
	if got := f.revoked[len(f.revoked)-1].Access; got == nil || *got != *want {
		t.Errorf("an access token: %+v, want %+v", got, want)
	}

	// Revocation must work for a disabled application, because it may be enabled again.
	third := f.refreshToken(t, blog)
	f.change(blog, func(a *entity.Application) { a.Status = entity.Disabled })
	revoke(third)
	f.change(blog, func(a *entity.Application) { a.Status = entity.Enabled })
	_, err = f.issuer.Refresh(t.Context(), &usecase.Call{}, third)
	wantUnauthenticated(t, err, nil)
}

// TestRevokeOnANodeThatIsBehind revokes a token signed with a new application key that this node has not yet replicated.
func TestRevokeOnANodeThatIsBehind(t *testing.T) {
	f := newFixture(t)
	access := f.accessToken(t, shop)
	f.change(shop, func(a *entity.Application) { a.KeyID = "before" })
	f.learn = func() { f.change(shop, func(a *entity.Application) { a.KeyID = "key-1" }) }
	if err := f.issuer.Revoke(t.Context(), &usecase.Call{}, access); err != nil {
		t.Fatal(err)
	}
	if got := f.revoked[len(f.revoked)-1].Access; got == nil || got.Token != sha256.Sum256([]byte(access)) {
		t.Errorf("ended: %+v", got)
	}
}

// TestRevokeOfNothing checks that an unknown token revokes nothing, is still recorded, and returns no error.
func TestRevokeOfNothing(t *testing.T) {
	f := newFixture(t)
	good := f.refreshToken(t, shop)
	head, body, signature := segments(good)
	forged := forge(t, `{"alg":"HS256","typ":"JWT"}`, claimsText(t, map[string]any{
		"iss": "cryptoserve", "sub": shop, "aud": "cryptoserve-refresh", "iat": start.Unix(), "exp": start.Add(time.Hour).Unix(),
		"type": "refresh", "tid": "tenant-1", "jti": "1", "fam": "fam_1",
	}, nil), jwt.SigningMethodHS256, []byte("another key of 32 bytes, or so.."))
	tokens := []string{
		"", "hello", SessionPrefix, SessionPrefix + "short", head + "." + body + ".", head + "." + signature,
		forged, strings.Repeat("a", 10<<20),
	}
	for i, token := range tokens {
		if err := f.issuer.Revoke(t.Context(), &usecase.Call{}, token); err != nil {
			t.Errorf("%d: %v", i, err)
		}
		if len(f.revoked) != i+1 || f.revoked[i] != (authn.Revocation{}) {
			t.Fatalf("%d: reported as %+v", i, f.revoked)
		}
	}
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, good); err != nil {
		t.Errorf("the family has ended: %v", err)
	}
	f.revokeErr = fault.New(fault.LedgerUnavailable, "test", "")
	if err := f.issuer.Revoke(t.Context(), &usecase.Call{}, "hello"); !errors.Is(err, fault.LedgerUnavailable) {
		t.Errorf("a record that cannot be written: %v", err)
	}
}

// TestMoreHeaderAttacks extends the RFC 8725 cases with cross-tenant tokens, oversized tokens and invalid times.
func TestMoreHeaderAttacks(t *testing.T) {
	testenv.Slow(t)
	f := newFixture(t)
	cross := func(keyID string, edit map[string]any, signer string) string {
		return forge(t, `{"alg":"EdDSA","kid":"`+keyID+`","typ":"JWT"}`, goodClaims(t, edit), jwt.SigningMethodEdDSA, f.keys[signer])
	}
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"key id of another tenant":           {cross("key-2", nil, shop), errKeyID},
		"key and key id of another tenant":   {cross("key-2", nil, blog), errKeyID},
		"key of another tenant":              {cross("key-1", nil, blog), errSignature},
		"tenant claim of the key's tenant":   {cross("key-2", map[string]any{"tid": "tenant-2"}, blog), errKeyID},
		"10 MB":                              {strings.Repeat("a", 10<<20), errMalformed},
		"10 MB in three parts":               {strings.Repeat(strings.Repeat("a", 10<<20/3)+".", 2) + "a", errMalformed},
		"nothing but a signature of 10 MB":   {".." + strings.Repeat("a", 10<<20), errMalformed},
		"good token with 10 MB of a fourth":  {f.accessToken(t, shop) + "." + strings.Repeat("a", 10<<20), errMalformed},
		"issue time of zero":                 {cross("key-1", map[string]any{"iat": 0}, shop), errClaims},
		"not before as text":                 {cross("key-1", map[string]any{"nbf": "1"}, shop), errMalformed},
		"not before of a far future":         {cross("key-1", map[string]any{"nbf": start.Add(time.Hour).Unix()}, shop), errNotYetValid},
		"expired by a second, inside leeway": {cross("key-1", map[string]any{"iat": start.Add(-time.Minute).Unix(), "exp": start.Add(-time.Second).Unix()}, shop), errExpired},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.verifier.Verify(c.token)
			wantUnauthenticated(t, err, c.want)
		})
	}
}

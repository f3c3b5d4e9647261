package auth

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// TestAccessTokenClaims reads the token with another parser: the claims are a contract.
func TestAccessTokenClaims(t *testing.T) {
	f := newFixture(t)
	token, _, err := jwt.NewParser(jwt.WithJSONNumber()).ParseUnverified(f.accessToken(t, shop), jwt.MapClaims{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"alg": "EdDSA", "kid": "key-1", "typ": "JWT"} {
		if got := token.Header[name]; got != want {
			t.Errorf("header %s is %v, want %v", name, got, want)
		}
	}
	if len(token.Header) != 3 {
		t.Errorf("the header is %v", token.Header)
	}
	got := token.Claims.(jwt.MapClaims)
	want := map[string]string{
		"iss": "cryptoserve", "sub": shop, "aud": "cryptoserve-api", "type": "access", "name": "Shop", "team": "platform",
		"env": "production", "tid": "tenant-1", "contexts": "[user-pii general]",
		"iat": fmt.Sprint(start.Unix()), "exp": fmt.Sprint(start.Unix() + 3600),
	}
	for name, value := range want {
		if fmt.Sprint(got[name]) != value {
			t.Errorf("claim %s is %v, want %v", name, got[name], value)
		}
	}
	if id, _ := got["jti"].(string); len(id) != 22 {
		t.Errorf("the token id is %q, want 16 bytes", id)
	}
	if len(got) != len(want)+1 {
		t.Errorf("the claims are %v", got)
	}
}

func TestAccessTokenOfManyContexts(t *testing.T) {
	f := newFixture(t)
	f.change(shop, func(a *entity.Application) {
		for i := range 500 {
			a.Grants = append(a.Grants, entity.Grant{Context: fmt.Sprintf("context-%d", i), Encrypt: true})
		}
	})
	s, err := f.verifier.Verify(f.accessToken(t, shop))
	if err != nil {
		t.Fatal(err)
	}
	if s.AllowedContexts != nil {
		t.Errorf("narrowed to %d contexts, want not narrowed", len(s.AllowedContexts))
	}
}

func TestAccessTokenWithoutGrants(t *testing.T) {
	f := newFixture(t)
	f.change(shop, func(a *entity.Application) { a.Grants = nil })
	s, err := f.verifier.Verify(f.accessToken(t, shop))
	if err != nil {
		t.Fatal(err)
	}
	if s.AllowedContexts == nil || len(s.AllowedContexts) != 0 {
		t.Errorf("narrowed to %#v, want to nothing", s.AllowedContexts)
	}
}

func TestRefresh(t *testing.T) {
	f := newFixture(t)
	first := f.refreshToken(t, shop)
	f.clock.at = start.Add(time.Hour)
	call := &usecase.Call{}
	got, err := f.issuer.Refresh(t.Context(), call, first)
	if err != nil {
		t.Fatal(err)
	}
	if s := call.Subject; s == nil || s.ID != shop || s.Tenant != "tenant-1" || s.Kind != rbac.KindApplication {
		t.Errorf("the call's subject is %+v", s)
	}
	if s, err := f.verifier.Verify(got.Access); err != nil || s.ID != shop {
		t.Errorf("the new access token gave %v, %v", s, err)
	}
	if !got.AccessExpires.Equal(f.clock.at.Add(AccessLifetime)) || !got.RefreshExpires.Equal(f.clock.at.Add(RefreshLifetime)) {
		t.Errorf("the tokens expire at %v and %v", got.AccessExpires, got.RefreshExpires)
	}
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, got.Refresh); err != nil {
		t.Errorf("the second refresh token is refused: %v", err)
	}
}

func TestRefreshReuseEndsTheFamily(t *testing.T) {
	f := newFixture(t)
	first, other := f.refreshToken(t, shop), f.refreshToken(t, shop)
	next, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, first)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.issuer.Refresh(t.Context(), &usecase.Call{}, first)
	wantUnauthenticated(t, err, nil)
	_, err = f.issuer.Refresh(t.Context(), &usecase.Call{}, next.Refresh)
	wantUnauthenticated(t, err, nil)
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, other); err != nil {
		t.Errorf("the application's other family is refused too: %v", err)
	}
}

func TestRefreshKeepsTheTokenWhenTheSignerFails(t *testing.T) {
	f := newFixture(t)
	token := f.refreshToken(t, shop)
	f.signerErr = fault.New(fault.HSMUnavailable, "vault", "")
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, token); !errors.Is(err, fault.HSMUnavailable) {
		t.Fatalf("error is %v, want hsm-unavailable", err)
	}
	f.signerErr = nil
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, token); err != nil {
		t.Errorf("the refresh token was used up: %v", err)
	}
}

func TestRefreshAttacks(t *testing.T) {
	f := newFixture(t)
	const head = `{"alg":"HS256","typ":"JWT"}`
	const family = "fam_1"
	body := func(edit map[string]any) string {
		return claimsText(t, map[string]any{
			"iss": "cryptoserve", "sub": shop, "aud": "cryptoserve-refresh", "iat": start.Unix(),
			"exp": start.Add(time.Hour).Unix(), "type": "refresh", "tid": "tenant-1", "jti": "1", "fam": family,
		}, edit)
	}
	sign := func(head string, edit map[string]any) string {
		return forge(t, head, body(edit), jwt.SigningMethodHS256, f.refreshKey)
	}
	type edit = map[string]any
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"access token":            {f.accessToken(t, shop), errAlgorithm},
		"none":                    {forge(t, `{"alg":"none","typ":"JWT"}`, body(nil), jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType), errAlgorithm},
		"EdDSA by the app's key":  {forge(t, `{"alg":"EdDSA","typ":"JWT"}`, body(nil), jwt.SigningMethodEdDSA, f.keys[shop]), errAlgorithm},
		"HS512 by the right key":  {forge(t, `{"alg":"HS512","typ":"JWT"}`, body(nil), jwt.SigningMethodHS512, f.refreshKey), errAlgorithm},
		"HS256 by the public key": {forge(t, head, body(nil), jwt.SigningMethodHS256, []byte(f.Application(shop).PublicKey)), errSignature},
		"HS256 by an empty key":   {forge(t, head, body(nil), jwt.SigningMethodHS256, []byte{}), errSignature},
		"with a key id":           {sign(`{"alg":"HS256","kid":"key-1","typ":"JWT"}`, nil), errKeyID},
		"access audience":         {sign(head, edit{"aud": "cryptoserve-api"}), errClaims},
		"access type":             {sign(head, edit{"type": "access"}), errClaims},
		"other issuer":            {sign(head, edit{"iss": "elsewhere"}), errClaims},
		"other tenant":            {sign(head, edit{"tid": "tenant-2"}), errClaims},
		"no family":               {sign(head, edit{"fam": nil}), errClaims},
		"no expiry":               {sign(head, edit{"exp": nil}), errClaims},
		"unknown application":     {sign(head, edit{"sub": "app_none_0000000000000009"}), errUnknownApplication},
		"expired":                 {sign(head, edit{"iat": start.Unix() - 60, "exp": start.Unix() - 30}), errExpired},
		"unknown family":          {sign(head, nil), nil},
		"line break":              {sign(head, nil) + "\n", errMalformed},
		"longer than the limit":   {sign(head, edit{"name": strings.Repeat("a", MaxTokenBytes)}), errMalformed},
		"empty":                   {"", errMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, c.token)
			wantUnauthenticated(t, err, c.want)
		})
	}
	t.Run("baseline", func(t *testing.T) {
		f.families[family] = entity.RefreshFamily{ID: family, ExpiresAt: start.Add(time.Hour).UnixMilli()}
		token := sign(head, nil)
		_, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, token)
		// The token passes validation but is rejected by the replicated state, because its hash is not the family's
		// latest.
		wantUnauthenticated(t, err, nil)
		if !f.families[family].Revoked {
			t.Error("the forged token was refused before the ledger saw it")
		}
	})
}

func TestRefreshOfNobodyMakesNoHSMCall(t *testing.T) {
	f := newFixture(t)
	token := f.refreshToken(t, shop)
	f.change(shop, func(a *entity.Application) { a.Status = entity.Disabled })
	before := f.derived
	for _, bad := range []string{token, "", "a.b.c", f.accessToken(t, blog)} {
		_, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, bad)
		wantUnauthenticated(t, err, nil)
	}
	if f.derived != before {
		t.Errorf("the refresh key was derived %d times", f.derived-before)
	}
}

func TestRefreshTokenSurvivesClockCorrection(t *testing.T) {
	f := newFixture(t)
	f.clock.at = start.Add(48 * time.Hour)
	token, revoked := f.refreshToken(t, shop), f.refreshToken(t, shop)
	f.clock.at = start
	next, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, token)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.verifier.Verify(next.Access); err != nil {
		t.Errorf("the new access token: %v", err)
	}
	if err := f.issuer.Revoke(t.Context(), &usecase.Call{}, revoked); err != nil {
		t.Fatal(err)
	}
	f.clock.at = start.Add(48 * time.Hour)
	_, err = f.issuer.Refresh(t.Context(), &usecase.Call{}, revoked)
	wantUnauthenticated(t, err, nil)
}

func TestDrillTokensStayInTheDrill(t *testing.T) {
	f := newFixture(t)
	drill := f.issuer.ForDrill()
	verifier, err := NewVerifier(VerifierConfig{Directory: f.fakeDirectory, Now: f.clock.now, Drill: true})
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := drill.Issue(t.Context(), &usecase.Call{}, f.Application(shop), "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.verifier.Verify(tokens.Access); !errors.Is(err, errClaims) {
		t.Errorf("the drill's access token in production: %v", err)
	}
	if _, err := f.issuer.Refresh(t.Context(), &usecase.Call{}, tokens.Refresh); !errors.Is(err, errClaims) {
		t.Errorf("the drill's refresh token in production: %v", err)
	}
	if _, err := drill.Refresh(t.Context(), &usecase.Call{}, f.refreshToken(t, shop)); !errors.Is(err, errClaims) {
		t.Errorf("production's refresh token in the drill: %v", err)
	}
	if tokens, err = drill.Refresh(t.Context(), &usecase.Call{}, tokens.Refresh); err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{tokens.Access, f.accessToken(t, shop)} {
		if _, err := verifier.Verify(token); err != nil {
			t.Errorf("an access token in the drill: %v", err)
		}
	}
}

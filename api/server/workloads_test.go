package server_test

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/usecase"
)

const (
	clusterIssuer     = "https://k8s.example.org"
	unreachableIssuer = "https://down.example.org"
	shopSubject       = "system:serviceaccount:shop:api"

	bindShop = `POST /api/v1/applications/<app>/bindings {"issuer":"k8s","subject":"system:serviceaccount:shop:*",` +
		`"claims":[{"claim":"/kubernetes.io/namespace","value":"shop"}]}`
	listBindings = "GET /api/v1/applications/<app>/bindings"
)

var addIssuer = addIssuerRequest("k8s", clusterIssuer, "keys")

var workloadOperations = map[string]operation{
	"listIssuers":  {setup: []string{addIssuer}, request: "GET /api/v1/issuers"},
	"createIssuer": {request: addIssuer, status: 201, extraFields: `"discovery":true`},
	"setIssuerKeys": {
		setup: []string{addIssuer}, request: setKeysRequest(2), extraFields: `"discovery":true`,
		then: []string{`PUT /api/v1/issuers/k8s/keys {"discovery":true}`},
	},
	"deleteIssuer": {
		setup: []string{addIssuer, bindShop}, request: "DELETE /api/v1/issuers/k8s",
		then: []string{"GET /api/v1/issuers", listBindings},
	},
	"listBindings": {setup: []string{addIssuer, bindShop}, request: listBindings},
	"createBinding": {
		setup: []string{addIssuer}, request: bindShop, status: 201,
		extraFields: `"role_required":true,"ttl_seconds":60,"max_ttl_seconds":600,"periodic":true`,
	},
	"deleteBinding": {
		setup: []string{addIssuer, bindShop}, request: "DELETE /api/v1/bindings/<.id>", then: []string{listBindings},
	},
}

// issuerKey returns the signing key whose key ID is the decimal form of n.
func issuerKey(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(append(make([]byte, 31), n)) }

// quotedJWKS returns the JWKS of issuerKey(n) as a JSON string.
func quotedJWKS(n byte) string {
	x := base64.RawURLEncoding.EncodeToString(issuerKey(n).Public().(ed25519.PublicKey))
	return strconv.Quote(fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","use":"jwt-svid","kid":"%d","x":%q}]}`, n, x))
}

func addIssuerRequest(name, issuer, audience string) string {
	return fmt.Sprintf(`POST /api/v1/issuers {"name":%q,"issuer":%q,"audience":%q,"jwks":%s}`,
		name, issuer, audience, quotedJWKS(1))
}

func setKeysRequest(n byte) string {
	return `PUT /api/v1/issuers/k8s/keys {"jwks":` + quotedJWKS(n) + `}`
}

// workloadToken returns a token that bindShop accepts, with the given changes. A nil value removes a claim.
func (f *fixture) workloadToken(key byte, keyID string, changes jwt.MapClaims) string {
	f.tb.Helper()
	claims := jwt.MapClaims{
		"iss": clusterIssuer, "aud": []string{"keys"}, "sub": shopSubject, "iat": f.Clock.Now().Unix(),
		"exp": f.Clock.Now().Add(10 * time.Minute).Unix(), "kubernetes.io": map[string]any{"namespace": "shop"},
	}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims)
	token.Header["kid"] = keyID
	signed, err := token.SignedString(issuerKey(key))
	f.Check(err)
	return signed
}

// encryptAs returns the status and problem reason of an encryption with a bearer token.
func (f *fixture) encryptAs(token string) (int, string) {
	f.tb.Helper()
	a := f.run(encryptHello, withToken(token))
	var p struct{ Reason string }
	f.Check(json.Unmarshal(a.body, &p))
	return a.StatusCode, p.Reason
}

func TestWorkloadTokens(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const bind = `POST /api/v1/applications/<.application.id>/bindings `
	f.mustRun(addIssuer, bindShop,
		addIssuerRequest("spire", "spiffe://example.org", "keys"), addIssuerRequest("second", clusterIssuer, "second"),
		`POST /api/v1/issuers {"name":"down","issuer":"`+unreachableIssuer+`","audience":"keys","discovery":true}`,
		`POST /api/v1/applications {"name":"keyless","keyless":true,`+
			`"grants":[{"context":"user-pii","encrypt":true,"decrypt":true}]}`,
		bind+`{"issuer":"spire","subject":"spiffe://example.org/web"}`,
		bind+`{"issuer":"second","subject":"`+shopSubject+`"}`,
		bind+`{"issuer":"k8s","subject":"ci","claims":[{"claim":"a/b","value":"7"},{"claim":"groups","value":"x"}]}`)
	if app := f.tenant().Application(f.vars[".application.id"]); len(app.PublicKey)+len(app.SealedKey) != 0 ||
		f.vars[".access_token"] != "" {
		t.Error("a keyless application has a key or a token")
	}
	now := f.Clock.Now().Unix()
	for name, tt := range map[string]struct {
		key    byte
		keyID  string
		claims jwt.MapClaims
		status int
		reason string
	}{
		"valid":                   {status: 200},
		"audience as a string":    {claims: jwt.MapClaims{"aud": "keys"}, status: 200},
		"further audience":        {claims: jwt.MapClaims{"aud": []string{"a", "keys"}}, status: 200},
		"issuer's clock is ahead": {claims: jwt.MapClaims{"iat": now + 60, "nbf": now + 60}, status: 200},
		"JWT-SVID":                {claims: jwt.MapClaims{"iss": nil, "sub": "spiffe://example.org/web"}, status: 200},
		"number and array claims": {
			claims: jwt.MapClaims{"sub": "ci", "a/b": 7, "groups": []string{"w", "x"}}, status: 200,
		},

		"other trust domain": {
			claims: jwt.MapClaims{"iss": nil, "sub": "spiffe://example.com/web"}, reason: "unknown-issuer",
		},
		"other issuer":           {claims: jwt.MapClaims{"iss": "https://example.com"}, reason: "unknown-issuer"},
		"other audience":         {claims: jwt.MapClaims{"aud": "other"}, reason: "wrong-audience"},
		"no audience":            {claims: jwt.MapClaims{"aud": nil}, reason: "wrong-audience"},
		"forged, other audience": {key: 2, claims: jwt.MapClaims{"aud": "other"}, reason: "unknown-issuer"},
		"forged":                 {key: 2, reason: "bad-signature"},
		"rotated key":            {key: 2, keyID: "2", reason: "unknown-key"},
		"expired":                {claims: jwt.MapClaims{"exp": now}, reason: "token-expired"},
		"no expiry":              {claims: jwt.MapClaims{"exp": nil}, reason: "invalid-token"},
		"no subject":             {claims: jwt.MapClaims{"sub": nil}, reason: "invalid-token"},
		"not yet valid":          {claims: jwt.MapClaims{"nbf": now + 61}, reason: "token-not-yet-valid"},
		"other subject":          {claims: jwt.MapClaims{"sub": "system:serviceaccount:shop2:a"}, reason: "no-binding"},
		"missing claim":          {claims: jwt.MapClaims{"kubernetes.io": "shop"}, reason: "no-binding"},
		"other claim value": {
			claims: jwt.MapClaims{"kubernetes.io": map[string]any{"namespace": "x"}}, reason: "no-binding",
		},
		"two applications": {claims: jwt.MapClaims{"aud": []string{"keys", "second"}}, reason: "ambiguous-binding"},
		"unreachable":      {claims: jwt.MapClaims{"iss": unreachableIssuer}, status: 503, reason: "issuer-unreachable"},
	} {
		status, reason := f.encryptAs(f.workloadToken(cmp.Or(tt.key, 1), cmp.Or(tt.keyID, "1"), tt.claims))
		if want := cmp.Or(tt.status, http.StatusUnauthorized); status != want || reason != tt.reason {
			t.Errorf("%s: got %d %q, want %d %q", name, status, reason, want, tt.reason)
		}
	}

	for _, method := range []jwt.SigningMethod{jwt.SigningMethodNone, jwt.SigningMethodHS256} {
		var key any = []byte(issuerKey(1).Public().(ed25519.PublicKey))
		if method == jwt.SigningMethodNone {
			key = jwt.UnsafeAllowNoneSignatureType
		}
		token, err := jwt.NewWithClaims(method, jwt.MapClaims{
			"iss": clusterIssuer, "aud": "second", "sub": shopSubject, "exp": now + 60,
		}).SignedString(key)
		f.Check(err)
		if _, reason := f.encryptAs(token); reason != "invalid-token" {
			t.Errorf("%s: got reason %q", method.Alg(), reason)
		}
	}

	for _, subject := range []string{shopSubject, shopSubject + "-Us3ast1a", "unbound"} {
		f.encryptAs(f.workloadToken(1, "1", jwt.MapClaims{"sub": subject}))
		records := f.Audit.Records()
		if r := records[len(records)-1]; r.Workload != subject || r.Tenant != f.app.Tenant {
			t.Errorf("audit record for %s: %+v", subject, r)
		}
	}

	cached := f.workloadToken(1, "1", jwt.MapClaims{"exp": now + 1})
	f.encryptAs(cached)
	f.Clock.Advance(time.Second)
	if _, reason := f.encryptAs(cached); reason != "token-expired" {
		t.Errorf("a cached token after its expiry: got reason %q", reason)
	}
}

// TestInvariant04Workloads checks each revocation against both the token cache and a subject that was authenticated
// before the revocation, as in a running stream.
func TestInvariant04Workloads(t *testing.T) {
	t.Parallel()
	const app = "POST /api/v1/applications/<app>"
	for name, tt := range map[string]struct{ revoke, undo []string }{
		"binding":     {[]string{"DELETE /api/v1/bindings/<.id>"}, []string{bindShop}},
		"issuer":      {[]string{"DELETE /api/v1/issuers/k8s"}, []string{addIssuer, bindShop}},
		"key":         {[]string{setKeysRequest(2)}, []string{setKeysRequest(1)}},
		"application": {[]string{app + "/disable"}, []string{app + "/enable"}},
		"tokens":      {[]string{app + "/tokens/revoke"}, []string{bindShop}},
		"incident": {[]string{
			`POST /api/v1/incidents/application {"application":"<app>"}`,
			`POST /api/v1/incidents/application {"application":"<app>","plan":"<.plan>"}`,
		}, []string{bindShop}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.mustRun(addIssuer, bindShop)
			token := f.workloadToken(1, "1", nil)
			subject, err := f.config.Auth.Verify(token)
			f.Check(err)
			if again, _ := f.config.Auth.Verify(token); again != subject {
				t.Error("the token is not cached")
			}
			accepted := func() (cached, authenticated bool) {
				status, _ := f.encryptAs(token)
				app, err := f.Engine.Authn.VerifyToken(t.Context(), f.userCall(), subject)
				f.Check(err)
				return status == http.StatusOK, app != nil
			}
			if cached, authenticated := accepted(); !cached || !authenticated {
				t.Fatalf("before the revocation: %v, %v", cached, authenticated)
			}
			f.mustRun(tt.revoke...)
			if cached, authenticated := accepted(); cached || authenticated {
				t.Errorf("after the revocation: %v, %v", cached, authenticated)
			}
			f.mustRun(tt.undo...)
			if cached, _ := accepted(); !cached {
				t.Error("the token is still rejected after access was granted again")
			}
		})
	}
}

func TestSignedCredentialsGetAReason(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(addIssuer, bindShop)
	check := func(token, want string) {
		t.Helper()
		if _, reason := f.encryptAs(token); reason != want {
			t.Errorf("got reason %q, want %q", reason, want)
		}
	}
	workload := f.workloadToken(1, "1", nil)
	check(f.token, "")
	check(f.workloadToken(1, "1", jwt.MapClaims{"iss": "shop", "sub": f.app.ID}), "unknown-issuer")
	f.mustRun("POST /api/v1/applications/<app>/disable")
	check(f.token, "application-disabled")
	check(workload, "application-disabled")
	f.mustRun("POST /api/v1/applications/<app>/enable", "POST /api/v1/applications/<app>/tokens/revoke")
	check(f.token, "revoked")
}

// An administrator who set an issuer's keys may hold a private key, which works with other users' bindings too.
func TestUserIncidentRevokesIssuerKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(addIssuer, bindShop)
	f.newAdministrator("leaver")
	f.run(setKeysRequest(2), withToken(enginetest.SessionToken("user_leaver")))
	token := f.workloadToken(2, "2", nil)
	const incident = `POST /api/v1/incidents/person {"user":"user_leaver","plan":"any"`
	for _, step := range []struct{ request, reason string }{
		{incident + `}`, ""},
		{incident + `,"revoke_applications":true}`, "unknown-key"},
		{setKeysRequest(2), ""},
	} {
		f.mustRun(step.request)
		if status, reason := f.encryptAs(token); reason != step.reason || (status == http.StatusOK) != (reason == "") {
			t.Errorf("after %s: got %d %q, want reason %q", step.request, status, reason, step.reason)
		}
	}
}

// userCall returns an engine call by alice.
func (f *fixture) userCall() *usecase.Call {
	subject, err := f.config.Auth.Authenticate("Bearer " + sessionToken(alice))
	f.Check(err)
	return &usecase.Call{Subject: subject}
}

func TestSkippedIssuerKeysAreReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, request := range []string{addIssuer, setKeysRequest(2)} {
		request = strings.Replace(request, `[{`, `[{\"kid\":\"next\"},{`, 1)
		issuer := decodeResponse[wire.Issuer](t, f.run(request), []int{http.StatusCreated, http.StatusOK}[i])
		if len(issuer.Keys) != 1 || len(issuer.Warnings) != 1 || !strings.Contains(issuer.Warnings[0], `"next"`) {
			t.Errorf("%s: got %+v, want 1 key and 1 warning naming %q", request, issuer, "next")
		}
	}
}

func TestWorkloadRequestValidation(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(addIssuer)
	const (
		bind = `POST /api/v1/applications/<app>/bindings {"issuer":"k8s",`
		keys = `PUT /api/v1/issuers/k8s/keys `
	)
	for request, field := range map[string]string{
		bind + `"subject":"*"}`:                                        "subject",
		bind + `"subject":"repo:acme*"}`:                               "subject",
		bind + `"subject":"a:*:b"}`:                                    "subject",
		bind + `"subject":"a","claims":[{"claim":"/a~","value":"1"}]}`: "claims[0].claim",
		bind + `"subject":"a","claims":[{"claim":"a","value":"1"},{"claim":"/a","value":"2"}]}`: "claims[1].claim",
		bind + `"subject":"a","ttl_seconds":61,"max_ttl_seconds":60}`:                           "ttl_seconds",
		bind + `"subject":"a","periodic":true,"max_ttl_seconds":60}`:                            "max_ttl_seconds",
		keys + `{}`:                                 "jwks",
		keys + `{"jwks":"{\"keys\":[]}"}`:           "jwks",
		keys + `{"discovery":true}`:                 "discovery",
		addIssuerRequest("own", "cryptoserve", "a"): "issuer",
	} {
		p := decodeResponse[wire.Problem](t, f.run(request), http.StatusBadRequest)
		if len(p.Errors) != 1 || p.Errors[0].Field != field {
			t.Errorf("%s: got %+v, want an error for %s", request, p.Errors, field)
		}
	}
}

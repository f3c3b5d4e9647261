package server_test

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/tools/dev/testkeys"
)

const (
	applicationPath = "/api/v1/applications/<app>"
	registerPath    = "/api/v1/applications/sdk/register"
)

const (
	grants = `"grants":[{"context":"user-pii","encrypt":true,"decrypt":true,"compromised":true,` +
		`"budget":{"records":1,"bytes":1099511627776,"seconds":3}},{"context":"strict","encrypt":true}]`
	ownKeys = `"public_key":"<public>","client_certificate":<certificate>,"proof":<proof>`
)

var applicationOperations = map[string]operation{
	"listApplications": {request: "GET /api/v1/applications"},
	"readApplication":  {request: "GET " + applicationPath},
	"createApplication": {
		prepare: func(f *fixture) { f.generateApplicationKey("blog") }, status: 201,
		request: `POST /api/v1/applications {"name":"blog","team":"t","environment":"e","description":"d",` +
			grants + "," + ownKeys + "," + sampleClientKey + "}",
	},
	"registerApplication": {
		request: "POST " + registerPath +
			` {"app_name":"blog","team":"t","environment":"e","contexts":["user-pii"],"description":"d",` +
			sampleClientKey + "}",
		then: []string{"GET /api/v1/applications/<.app_id>"},
	},
	"changeApplication": {
		request: "PUT " + applicationPath + ` {"team":"t","description":"d",` + grants + `,"previous_grants":[` +
			`{"context":"user-pii","encrypt":true,"decrypt":true},{"context":"strict","encrypt":true,"decrypt":true}]}`,
		then: []string{"PUT " + applicationPath + ` {"team":"t","description":"d","grants":[],"previous_grants":[]}`},
	},
	"disableApplication": {request: "POST " + applicationPath + "/disable {}"},
	"enableApplication": {
		setup: []string{"POST " + applicationPath + "/disable"}, request: "POST " + applicationPath + "/enable {}",
	},
	"deleteApplication": {request: "DELETE " + applicationPath + " {}", then: []string{"GET " + applicationPath}},
	"applicationTokens": {
		prepare: (*fixture).storeTokens, setup: []string{refresh}, request: "GET " + applicationPath + "/tokens",
	},
	"reviewAccess": {
		request: "GET /api/v1/access?context=user-pii",
		then: []string{
			"GET /api/v1/access?application=<app>&limit=1", "GET /api/v1/access?application=<app>&after=strict",
			"GET /api/v1/access?secret=missing/a", "GET /api/v1/access?context=user-pii&key=a",
		},
	},
	"rotateTokens": {
		prepare: func(f *fixture) { f.generateApplicationKey("shop") },
		request: "POST " + applicationPath + "/tokens/rotate {" + ownKeys + "," + sampleClientKey +
			`,"keep_client_keys":true}`,
	},
	"revokeTokens": {
		request: "POST " + applicationPath + `/tokens/revoke {"keep_keys":true}`,
		then:    []string{"GET " + applicationPath + "/tokens", encryptHello},
	},
	"addClientKey": {request: addClientKey, then: []string{"GET " + applicationPath + "/tokens"}},
	"removeClientKey": {
		setup:   []string{addClientKey},
		request: "POST " + applicationPath + `/client-keys/remove {"client_key_id":"` + sampleClientKeyID + `"}`,
		then:    []string{"GET " + applicationPath + "/tokens"},
	},
	"readCurrentApplication": {request: "GET " + currentApplicationPath},
	"verifyToken":            {prepare: (*fixture).storeTokens, request: `POST /api/v1/auth/verify {"access_token":"<access>"}`},
	"revokeToken": {
		prepare: (*fixture).storeTokens, request: `POST /api/v1/auth/revoke {"token":"<refresh>"}`,
		then: []string{refresh},
	},
	"refresh": {prepare: (*fixture).storeTokens, request: refresh},
}

const refresh = "POST " + refreshPath + ` {"refresh_token":"<refresh>"}`

func (f *fixture) storeTokens() { f.vars["access"], f.vars["refresh"] = f.token, f.refreshToken() }

// generateApplicationKey sets the variables of ownKeys for an application that keeps its own key. The key is always the
// same, so that its hash is in the golden file.
func (f *fixture) generateApplicationKey(name string) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	f.Check(err)
	proof, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{Organization: []string{"default"}, CommonName: name},
	}, private)
	f.Check(err)
	f.vars["public"] = base64.StdEncoding.EncodeToString(private.Public().(ed25519.PublicKey))
	f.vars["certificate"] = toJSON(f.tb, encodePEM("CERTIFICATE", certificate))
	f.vars["proof"] = toJSON(f.tb, encodePEM("CERTIFICATE REQUEST", proof))
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// TestIssuedTokens checks that the tokens issued on application creation and on key rotation are valid.
func TestIssuedTokens(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	rotate := f.expand(applicationPath) + "/tokens/rotate"
	for path, status := range map[string]int{"/api/v1/applications": 201, rotate: 200} {
		body := ""
		if status == 201 {
			body = `{"name":"blog"}`
		}
		a := f.do(t, "POST", path, body)
		var got wire.IssuedApplication
		if err := json.Unmarshal(a.body, &got); err != nil || a.StatusCode != status {
			t.Fatalf("%s: got %s: %v, want %d with a JSON body", path, a.Status, err, status)
		}
		if !got.Application.KeptHere || got.TokenType != "bearer" || got.ExpiresAt == "" || got.RefreshExpiresAt == "" {
			t.Errorf("%s: got %+v, want KeptHere, token type bearer and both expiry times", path, got.Application)
		}
		if a := f.do(t, "GET", "/api/v1/contexts", "", withToken(got.AccessToken)); a.StatusCode != 200 {
			t.Errorf("%s: the access token: %s", path, a.Status)
		}
		if a := f.do(t, "POST", refreshPath, `{"refresh_token":"`+got.RefreshToken+`"}`); a.StatusCode != 200 {
			t.Errorf("%s: the refresh token: %s", path, a.Status)
		}
	}
	// A disabled application receives no tokens.
	f.mustRun("POST " + applicationPath + "/disable")
	a := f.do(t, "POST", rotate, "")
	if a.StatusCode != 200 || strings.Contains(string(a.body), "_token") {
		t.Errorf("disabled: %s", a.Status)
	}
}

// TestRegister checks the response for a new application, an existing one, and one that requests contexts it has no
// grant for.
func TestRegister(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const exists = "the application is already registered; new tokens were issued and existing tokens remain valid"
	for i, c := range []struct{ contexts, message string }{
		{`["user-pii"]`, "the application was registered"},
		{`["user-pii"]`, exists},
		{`["a","b"]`, exists + "; it has no grant for a, b; ask an administrator to run 'cryptoserve app grant ID a b --add'"},
	} {
		a := f.do(t, "POST", registerPath, `{"app_name":"blog","contexts":`+c.contexts+`}`)
		got := decodeResponse[wire.RegisterResponse](t, a, http.StatusOK)
		stored := f.tenant().ApplicationOf(alice, "blog", "development")
		if stored == nil || got.AppID != stored.ID || got.AppName != "blog" || got.IsNew != (i == 0) ||
			strings.ReplaceAll(got.Message, got.AppID, "ID") != c.message || !slices.Equal(got.Contexts, []string{"user-pii"}) {
			t.Errorf("request %d: new %v, %q, contexts %v", i, got.IsNew, got.Message, got.Contexts)
		}
		if a := f.do(t, "POST", refreshPath, `{"refresh_token":"`+got.RefreshToken+`"}`); a.StatusCode != 200 {
			t.Errorf("request %d: the refresh token: %s", i, a.Status)
		}
	}
}

func TestRegisterExplicitly(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const automatic = `{"app_name":"blog","contexts":["user-pii"]`
	for _, field := range []string{"", `,"explicit":true`} {
		a := f.do(t, "POST", registerPath, automatic+field+"}")
		f.do(t, "DELETE", "/api/v1/applications/"+decodeResponse[wire.RegisterResponse](t, a, http.StatusOK).AppID, "")
		if a := f.do(t, "POST", registerPath, automatic+"}"); a.StatusCode != http.StatusConflict {
			t.Errorf("automatic registration after a deletion: %s", a.Status)
		}
	}
}

// TestRegisterHasNoOtherMethod checks that the register route, which is dispatched outside the router, rejects other
// methods and paths like any other route.
func TestRegisterHasNoOtherMethod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, method := range []string{"GET", "PUT", "DELETE", "OPTIONS"} {
		a := f.do(t, method, registerPath, "")
		if a.StatusCode != 405 || a.Header.Get("Allow") != "POST" {
			t.Errorf("%s: %s, Allow %q", method, a.Status, a.Header.Get("Allow"))
		}
	}
	for _, path := range []string{registerPath + "/", "/api/v1/applications/sdk", "/api/v1/applications/sdk//register", "/api/v1/applications/SDK/register"} {
		if a := f.do(t, "POST", path, `{"app_name":"a"}`); a.StatusCode != 404 && a.StatusCode != 405 {
			t.Errorf("%s: got %s, want 404 or 405", path, a.Status)
		}
	}
}

func TestVerifyToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	verify := func(token string) string {
		t.Helper()
		a := f.do(t, "POST", "/api/v1/auth/verify", `{"access_token":"`+token+`"}`)
		if a.StatusCode != 200 {
			t.Fatalf("got %s: %s, want status 200", a.Status, a.body)
		}
		return string(a.body)
	}
	var got wire.TokenVerifyResponse
	if err := json.Unmarshal([]byte(verify(f.token)), &got); err != nil {
		t.Fatal(err)
	}
	if !got.Valid || got.AppID != f.app.ID || got.AppName != "shop" ||
		!reflect.DeepEqual(got.Contexts, []string{"strict", "user-pii"}) || got.ExpiresAt == "" {
		t.Errorf("got %+v, want a valid token of shop with contexts strict and user-pii and an expiry", got)
	}
	refresh := f.refreshToken()
	end := len(f.token) - 2 // the last character has unused bits, so change the one before it
	other := map[bool]string{true: "B", false: "A"}[f.token[end] == 'A']
	for name, token := range map[string]string{
		"forged": f.token[:end] + other + f.token[end+1:], "refresh token": refresh, "empty": "", "session": auth.SessionPrefix + strings.Repeat("A", 43),
	} {
		if body := verify(token); body != `{"valid":false}` {
			t.Errorf("%s: got %s, want only valid=false", name, body)
		}
	}
}

// TestRevokeToken revokes a refresh token family, a session and an access token. An unknown token gets the same
// response.
func TestRevokeToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.storeTokens()
	for _, c := range []struct {
		name, token, use string
		status           int
	}{
		{"unknown", "hello", encryptHello, 200},
		{"refresh", f.vars["refresh"], refresh, 401},
		{"session", sessionToken(alice), "GET /api/v1/session", 401},
		{"access", f.token, encryptHello, 401},
	} {
		a := f.do(t, "POST", "/api/v1/auth/revoke", `{"token":"`+c.token+`"}`, anonymously)
		if a.StatusCode != 200 || string(a.body) != "{}" {
			t.Errorf("%s: got %s: %s, want 200 with an empty object", c.name, a.Status, a.body)
		}
		if a := f.run(c.use); a.StatusCode != c.status {
			t.Errorf("%s, after the revocation: %s", c.name, a.Status)
		}
	}
}

func TestBadKeysOfApplications(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spki := func(public any) string {
		der, err := x509.MarshalPKIXPublicKey(public)
		if err != nil {
			t.Fatal(err)
		}
		return encodePEM("PUBLIC KEY", der)
	}
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	weak := testkeys.RSA(1024, 0)
	p224, err := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	f.Check(err)
	large := &rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 16383, 1), E: 65537}
	good := spki(ed25519.PublicKey(f.app.PublicKey))
	expired := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(-time.Hour)}
	valid := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	serverOnly := &x509.Certificate{NotAfter: valid.NotAfter, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	certify := func(template *x509.Certificate, public, private any) string {
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		return encodePEM("CERTIFICATE", der)
	}
	certificate := certify(valid, ec.Public(), ec)
	for name, c := range map[string]struct{ field, text, says string }{
		// Released versions accept these keys. Only KMIP enrollment rejects them.
		"P-224":     {"client_certificate", certify(valid, p224.Public(), p224), ""},
		"RSA-16384": {"client_certificate", certify(valid, large, ec), ""},

		"key in PEM":             {"public_key", good, ""},
		"key with a line more":   {"public_key", good + "\n", ""},
		"two keys":               {"public_key", good + good, "Ed25519"},
		"key of another kind":    {"public_key", spki(ec.Public()), "Ed25519"},
		"short key":              {"public_key", base64.StdEncoding.EncodeToString(make([]byte, 31)), "Ed25519"},
		"long key":               {"public_key", base64.StdEncoding.EncodeToString(make([]byte, 33)), "Ed25519"},
		"key in hex":             {"public_key", hex.EncodeToString(make([]byte, 32)), "Ed25519"},
		"certificate as key":     {"public_key", certificate, "Ed25519"},
		"half a PEM":             {"public_key", good[:30], "Ed25519"},
		"certificate":            {"client_certificate", certificate, ""},
		"key as certificate":     {"client_certificate", good, "single PEM"},
		"no final line break":    {"client_certificate", strings.TrimSpace(certificate) + certificate, ""},
		"server certificate":     {"client_certificate", certify(serverOnly, ec.Public(), ec), "clientAuth"},
		"truncated chain":        {"client_certificate", certificate + certificate[:80], "not a valid certificate"},
		"no certificate":         {"client_certificate", encodePEM("CERTIFICATE", []byte("x")), "valid certificate"},
		"expired certificate":    {"client_certificate", certify(expired, ec.Public(), ec), "has expired"},
		"certificate, weak key":  {"client_certificate", certify(valid, weak.Public(), weak), "2048"},
		"certificate in base64":  {"client_certificate", base64.StdEncoding.EncodeToString([]byte("x")), "single PEM"},
		"certificate, too long":  {"client_certificate", strings.Repeat("a", 16<<10+1), "is longer than"},
		"key that is only blank": {"public_key", " ", "Ed25519"},
	} {
		a := f.do(t, "POST", "/api/v1/applications", toJSON(t, map[string]string{"name": "blog", c.field: c.text}))
		f.State.Rollback(f.snapshot)
		switch {
		case c.says == "" && a.StatusCode != 201:
			t.Errorf("%s: got %s: %s, want 201", name, a.Status, a.body)
		case c.says != "" && (a.StatusCode != 400 || !strings.Contains(string(a.body), c.says) || !strings.Contains(string(a.body), c.field)):
			t.Errorf("%s: got %s: %s, want 400 with %q and %q", name, a.Status, a.body, c.field, c.says)
		}
	}
}

// TestClientCertificates checks that a client certificate authenticates a request only if the node requests
// certificates and no bearer token is sent.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.UnixMilli(enginetest.Start), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, ec.Public(), ec)
	if err != nil {
		t.Fatal(err)
	}
	for _, asks := range []bool{true, false} {
		t.Run(fmt.Sprintf("asks %v", asks), func(t *testing.T) {
			f := newFixture(t, func(c *server.Config) {
				c.TLS = server.TLSConfig(false, asks, c.TLS.GetCertificate)
			})
			rotate := "POST " + applicationPath + "/tokens/rotate"
			f.mustRun(rotate + ` {"client_certificate":` + toJSON(t, encodePEM("CERTIFICATE", der)) + "}")
			client := f.newClient(t, true)
			transport := &http.Transport{TLSClientConfig: &tls.Config{
				RootCAs: f.roots, MinVersion: tls.VersionTLS13,
				Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: ec}},
			}}
			t.Cleanup(transport.CloseIdleConnections)
			client.Transport = transport
			get := func(want int, edit ...func(*http.Request)) response {
				t.Helper()
				a := send(t, client, f.request(t, "POST", encryptPath, validEncryptBody, append([]func(*http.Request){
					func(r *http.Request) { r.Header.Del("Authorization") },
				}, edit...)...))
				if a.StatusCode != want {
					t.Errorf("%s, want %d: %s", a.Status, want, a.body)
				}
				return a
			}
			if !asks {
				get(401)
				return
			}
			get(200)
			if r := f.Audit.Last(t); r.Kind != "application" || r.Subject != f.app.ID {
				t.Errorf("recorded %+v", r)
			}
			get(401, func(r *http.Request) { r.Header.Set("Authorization", "Bearer hello") }) // no fallback to the certificate
			get(403, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") })
			get(403, func(r *http.Request) { r.Header.Set("Origin", "https://elsewhere.example") })
			f.mustRun(rotate + ` {"public_key":"` + b64(string(f.app.PublicKey)) + `"}`)
			get(401)
		})
	}
}

// TestPatternGrants checks that prefix grants and secret grants reach the application's tokens, and survive an update by
// a client that does not know them.
func TestPatternGrants(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Engine.Secrets.CreateSecretStore(t.Context(), f.Call(), "grants")
	f.Check(err)
	const patterns = `"prefix_grants":[{"pattern":"user-*","encrypt":true,"decrypt":true,"compromised":true,` +
		`"budget":{"records":1,"bytes":0,"seconds":3},"manage":true,"max_keys":7}],` +
		`"secret_grants":[{"store":"grants","path":"blog/*","read":true,"write":true}]`
	issued := decodeResponse[wire.IssuedApplication](t, f.do(t, "POST", "/api/v1/applications",
		`{"name":"blog","grants":[{"context":"strict","encrypt":true}],`+patterns+`}`), http.StatusCreated)
	if status, code := f.encryptAs(issued.AccessToken); status != http.StatusOK {
		t.Errorf("encrypt under the prefix: %d %s", status, code)
	}
	verified := decodeResponse[wire.TokenVerifyResponse](t,
		f.do(t, "POST", "/api/v1/auth/verify", `{"access_token":"`+issued.AccessToken+`"}`), http.StatusOK)
	if !slices.Equal(verified.Contexts, []string{"strict", "user-pii"}) {
		t.Errorf("verified contexts: %v", verified.Contexts)
	}
	update := func(fields string, status int) string {
		a := f.do(t, "PUT", "/api/v1/applications/"+issued.Application.ID, `{"team":"","description":"","grants":[]`+fields+`}`)
		if a.StatusCode != status {
			t.Errorf("update with %s: %s", fields, a.Status)
		}
		return string(a.body)
	}
	if body := update("", http.StatusOK); !strings.Contains(body, patterns) {
		t.Errorf("after an update without the lists: %s", body)
	}
	update(`,"prefix_grants":[{"encrypt":true}]`, http.StatusBadRequest)
	update(`,"prefix_grants":[],"previous_prefix_grants":[]`, http.StatusConflict)
	update(`,"secret_grants":[],"previous_secret_grants":[]`, http.StatusConflict)
	if body := update(`,"prefix_grants":[],"secret_grants":[]`, http.StatusOK); strings.Contains(body, "_grants") {
		t.Errorf("after revoking: %s", body)
	}
	if status, _ := f.encryptAs(issued.AccessToken); status != http.StatusForbidden {
		t.Errorf("encrypt after the revocation: %d", status)
	}
}

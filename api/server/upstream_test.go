package server_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
)

// The tests in this file send the requests of upstream CryptoServe clients, which must keep working unchanged.

// serveDirectly calls the handler directly, because the fixture's client accepts only paths in the OpenAPI document.
func serveDirectly(f *fixture, method, path, body string, edit ...func(*http.Request)) response {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+f.token)
	r.Header.Set("Content-Type", "application/json")
	for _, e := range edit {
		e(r)
	}
	w := httptest.NewRecorder()
	f.server.Handler().ServeHTTP(w, r)
	return response{w.Result(), w.Body.Bytes()}
}

func TestUpstreamPaths(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const data = `{"plaintext":"aGVsbG8=","context":"user-pii"}`
	const signed = `{"message":"aGVsbG8=","key_id":"invoices"}`
	for path, body := range map[string]string{
		"/v1/crypto/encrypt":         data,
		"/api/v1/crypto/encrypt":     data,
		"/api/api/v1/crypto/encrypt": data,
		"/v1/signatures/sign":        signed,
		"/api/v1/signatures/sign":    signed,
		"/health":                    "",
		"/api/health":                "",
	} {
		method := "POST"
		if body == "" {
			method = "GET"
		}
		if a := serveDirectly(f, method, path, body); a.StatusCode != http.StatusOK {
			t.Errorf("%s: got %s: %s, want status 200", path, a.Status, a.body)
		}
	}
	first := f.refreshToken()
	resp := serveDirectly(f, "POST", "/api/api/v1/auth/refresh", `{"refresh_token":"`+first+`"}`, anonymously)
	if resp.StatusCode != http.StatusOK {
		t.Errorf("refresh: %s: %s", resp.Status, resp.body)
	}
	for _, path := range []string{"/v1", "/v1/", "/v2/crypto/encrypt", "/api/api/api/v1/crypto/encrypt", "/v1/v1/crypto/encrypt", "/api/v1/v1/crypto/encrypt", "/health/"} {
		if a := serveDirectly(f, "POST", path, data); a.StatusCode != http.StatusNotFound {
			t.Errorf("%s: got %s, want 404", path, a.Status)
		}
	}
	if a := serveDirectly(f, "POST", "/v1/crypto/encrypt", data, anonymously); a.StatusCode != http.StatusUnauthorized {
		t.Errorf("without a credential: %s", a.Status)
	}
}

// TestUpstreamSessionCookie checks that the upstream cookie is valid only for registering applications and is not
// accepted from a browser.
func TestUpstreamSessionCookie(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	token := sessionToken(alice)
	other, _ := auth.NewSessionToken()
	const body = `{"app_name":"shop","team":"web","environment":"production","contexts":["user-pii"],"description":null}`
	for name, c := range map[string]struct {
		path, cookie, header, value string
		status                      int
	}{
		"register":                {registerPath, "access_token=" + token, "", "", 200},
		"unknown session":         {registerPath, "access_token=" + other, "", "", 401},
		"two":                     {registerPath, "access_token=" + token + "; access_token=" + other, "", "", 401},
		"an access token":         {registerPath, "access_token=" + f.token, "", "", 401},
		"from a page":             {registerPath, "access_token=" + token, "Origin", "https://evil.example.org", 401},
		"from a page of this":     {registerPath, "access_token=" + token, "Origin", f.url, 401},
		"from a neighbour's page": {registerPath, "access_token=" + token, "Sec-Fetch-Site", "same-site", 401},
		"by typing the address":   {registerPath, "access_token=" + token, "Sec-Fetch-Site", "none", 401},
		"a bad header beside it":  {registerPath, "access_token=" + token, "Authorization", "Bearer x", 401},
		"another route":           {"/api/v1/applications", "access_token=" + token, "", "", 401},
	} {
		a := f.do(t, "POST", c.path, body, func(r *http.Request) {
			r.Header.Del("Authorization")
			r.Header.Set("Cookie", c.cookie)
			if c.header != "" {
				r.Header.Set(c.header, c.value)
			}
		})
		if a.StatusCode != c.status {
			t.Errorf("%s: got %s: %s, want %d", name, a.Status, a.body, c.status)
		}
	}
}

func TestUpstreamFields(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(postCrypto + `sign {"key":"invoices","message":"aGVsbG8="}`)
	for key, valid := range map[string]bool{
		`"key_id":"invoices"`: true, `"key":null,"key_id":"invoices"`: true,
		`"key":"invoices","key_id":"<invoices-2>"`: true,
		`"key":"invoices","key_id":"<invoices-1>"`: false,
	} {
		a := serveDirectly(f, "POST", "/v1/crypto/verify",
			f.expand("{"+key+`,"message":"aGVsbG8=","signature":"<.signature>"}`))
		if got := decodeResponse[wire.VerifyResponse](t, a, http.StatusOK); got.Valid != valid {
			t.Errorf("%s: got %s, want valid = %v", key, a.body, valid)
		}
	}
	resp := serveDirectly(f, "POST", "/v1/crypto/sign", `{"message":"aGVsbG8="}`)
	if !strings.Contains(string(resp.body), `"field":"key","detail":"is required"`) {
		t.Errorf("without a key: %s", resp.body)
	}

	a := f.do(t, "POST", batchPath+"encrypt", `{"context":"user-pii","usage":null,"items":[`+
		`{"id":"1","plaintext":"YWJj","associated_data":null},{"reference":"2","plaintext":"YWJj"}]}`)
	if a.StatusCode != http.StatusOK || !strings.Contains(string(a.body), `{"id":"1","ciphertext"`) || !strings.Contains(string(a.body), `{"reference":"2","ciphertext"`) {
		t.Errorf("got %s: %s, want 200 with id 1 and reference 2 echoed", a.Status, a.body)
	}
	a = f.do(t, "POST", batchPath+"encrypt", `{"context":"user-pii","items":[{"id":"1","reference":"1","plaintext":"YWJj"}]}`)
	if a.StatusCode != http.StatusBadRequest || !strings.Contains(string(a.body), `items[0].id`) {
		t.Errorf("got %s: %s, want 400 naming items[0].id", a.Status, a.body)
	}
}

package signin

import (
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestKeySet(t *testing.T) {
	const keys = `{"keys":[]}`
	// The first path segment is the issuer, and selects how the server misbehaves.
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, document, _ := strings.Cut(r.URL.Path[1:], "/")
		issuer, keysURL := "https://"+r.Host+"/"+name, "https://"+r.Host+"/"+name+"/keys"
		switch {
		case document != "keys":
			if name == "other-issuer" {
				issuer += "2"
			}
			if name == "plain-http" {
				keysURL = strings.Replace(keysURL, "https", "http", 1)
			}
			_, _ = fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, issuer, keysURL) // #nosec G705 -- a test server
		case name == "redirect":
			http.Redirect(w, r, "/valid/keys", http.StatusFound)
		case name == "too-large":
			_, _ = io.WriteString(w, keys+strings.Repeat(" ", maxResponseBytes))
		default:
			_, _ = io.WriteString(w, keys)
		}
	}))
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	for _, name := range []string{"valid", "other-issuer", "plain-http", "redirect", "too-large"} {
		set, err := NewKeySet(server.URL+"/"+name, roots)
		if err != nil {
			t.Fatal(err)
		}
		got, err := set.Fetch(t.Context())
		if (err == nil) != (name == "valid") || err == nil && string(got) != keys {
			t.Errorf("%s: got %.40q, %v, want the key set in the valid case and an error otherwise", name, got, err)
		}
	}
	for _, issuer := range []string{"", "http://127.0.0.1", server.URL + "?a=b"} {
		if _, err := NewKeySet(issuer, nil); err == nil {
			t.Errorf("issuer %q was accepted", issuer)
		}
	}
}

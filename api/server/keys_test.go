package server_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"reflect"
	"testing"

	"cryptoserve/api/wire"
)

const (
	invoicesPath = "/api/v1/keys/invoices"
	keyFields    = `"name":"receipts","context":"user-pii","algorithm":"ECDSA-P256","purpose":"sign",` +
		`"protection":"hsm",` +
		`"description":"d"`
)

var keyOperations = map[string]operation{
	"listKeys":   {request: "GET /api/v1/keys?prefix=i"},
	"createKey":  {request: "POST /api/v1/keys {" + keyFields + "}", status: 201},
	"readKey":    {request: "GET " + invoicesPath},
	"rotateKey":  {request: "POST " + invoicesPath + "/rotate {}"},
	"disableKey": {request: "POST " + invoicesPath + "/disable {}"},
	"enableKey": {
		setup: []string{"POST " + invoicesPath + "/disable"}, request: "POST " + invoicesPath + "/enable {}",
	},
	"publicKey": {request: "GET " + invoicesPath + "/public?version=1", random: []string{"pem", "x"}},
}

// TestPublicKey requests key versions with valid and invalid queries.
func TestPublicKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	public := f.tenant().Version(f.ids["invoices-2"]).Public
	der, err := x509.MarshalPKIXPublicKey(ed25519.PublicKey(public))
	f.Check(err)
	want := wire.PublicKeyResponse{
		KeyID: f.ids["invoices-2"], Version: 2, PreviousVersion: 1, Algorithm: "Ed25519", PublicKey: public,
		PEM: string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})),
		JWK: map[string]any{
			"kty": "OKP", "crv": "Ed25519", "kid": f.ids["invoices-2"], "use": "sig",
			"x": base64.RawURLEncoding.EncodeToString(public),
		},
	}
	for _, query := range []string{"", "?version=2"} {
		got := decodeResponse[wire.PublicKeyResponse](t, f.run("GET "+invoicesPath+"/public"+query), http.StatusOK)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", query, got, want)
		}
	}
	for query, status := range map[string]int{
		"?version=3": 404, "?version=4294967295": 404, "?version=": 400, "?version=0": 400, "?version=02": 400,
		"?version=+2": 400, "?version=4294967296": 400, "?version=2&version=2": 400, "?version=2&a=b": 400,
		"?Version=2": 400, "?a": 400, "?version=%zz": 400,
	} {
		if a := f.run("GET " + invoicesPath + "/public" + query); a.StatusCode != status {
			t.Errorf("%q: got %s: %s, want %d", query, a.Status, a.body, status)
		}
	}
	if a := f.run("GET /api/v1/keys/tags/public"); a.StatusCode != http.StatusNotFound {
		t.Errorf("a secret key: %s: %s", a.Status, a.body)
	}
}

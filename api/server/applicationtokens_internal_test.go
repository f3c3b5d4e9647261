package server

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/service/applications"
	"cryptoserve/tools/dev/testkeys"
)

// opensslCSR was generated from an Ed25519 key by OpenSSL 3.0: openssl req -new -key key.pem -subj
// "/O=default/CN=billing"
const opensslCSR = `-----BEGIN CERTIFICATE REQUEST-----
MIGjMFcCAQAwJDEQMA4GA1UECgwHZGVmYXVsdDEQMA4GA1UEAwwHYmlsbGluZzAq
MAUGAytlcAMhADI9N9jHT3TD7PEEI4Lb3VW5ol7U3Vlq6OLpvxInl1sboAAwBQYD
K2VwA0EAZvgJ8a+nwP3eqsYZ3YDL62q6IheM5igenmaCtzpVncLvLjbYkClGJeqV
KWj+WDIRVjoivPMJ8mKgJ1bTTZ+CDA==
-----END CERTIFICATE REQUEST-----
`

// TestProofs parses certificate requests for each key type and rejects malformed or forged ones.
func TestProofs(t *testing.T) {
	_, ed, _ := ed25519.GenerateKey(rand.Reader)
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	rsaKey := testkeys.RSA(2048, 0)
	var all string
	var want []applications.KeyProof
	names := &x509.CertificateRequest{Subject: pkix.Name{Organization: []string{"default"}, CommonName: "billing"}}
	for _, pair := range [][2]any{{ed, ed.Public()}, {ec, ec.Public()}, {rsaKey, rsaKey.Public()}} {
		der, err := x509.CreateCertificateRequest(rand.Reader, names, pair[0])
		if err != nil {
			t.Fatal(err)
		}
		spki, err := x509.MarshalPKIXPublicKey(pair[1])
		if err != nil {
			t.Fatal(err)
		}
		all += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
		want = append(want, applications.KeyProof{Key: sha256.Sum256(spki), Tenant: "default", Application: "billing"})
	}
	for _, text := range []string{all, "\n" + strings.ReplaceAll(all, "\n", "\r\n")} {
		if got, problem := parseKeyProofs(text); problem != "" || !slices.Equal(got, want) {
			t.Errorf("got %+v, %s, want %+v", got, problem, want)
		}
	}
	if got, problem := parseKeyProofs(opensslCSR); problem != "" || len(got) != 1 || got[0].Tenant != "default" || got[0].Application != "billing" {
		t.Errorf("of openssl: %+v, %s", got, problem)
	}
	block, _ := pem.Decode([]byte(opensslCSR))
	forged := slices.Clone(block.Bytes)
	forged[len(forged)-1] ^= 1
	for text, says := range map[string]string{
		"hello": "PEM", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})): "PEM",
		string(pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: []byte("x")})): "valid certificate request",
		string(pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: forged})):      "signature", opensslCSR + "and more": "PEM",
		strings.Repeat(opensslCSR+"\n", maxKeyProofs+1): "more than 8",
	} {
		if got, problem := parseKeyProofs(text); !strings.Contains(problem, says) || got != nil {
			t.Errorf("%q: got %+v, %s, want no proofs and a problem containing %q", text, got, problem, says)
		}
	}
}

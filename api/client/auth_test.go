package client

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
)

// TestProveKey checks that the proof is signed by the key and names the tenant and application, truncated to the
// 64-character common name limit.
func TestProveKey(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"billing": "billing", strings.Repeat("é", 70): strings.Repeat("é", 64)} {
		text, err := ProveKey(key, "default", name)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode([]byte(text))
		request, err := x509.ParseCertificateRequest(block.Bytes)
		if err != nil || request.CheckSignature() != nil || request.Subject.CommonName != want || request.Subject.Organization[0] != "default" {
			t.Errorf("got %+v, %v, want a validly signed CSR with CN=%s, O=default", request, err, want)
		}
	}
}

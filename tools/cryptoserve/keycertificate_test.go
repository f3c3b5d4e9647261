package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"slices"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// issueForRequest implements `issue-certificate CSR FILE`. FILE gets a CA's private key, its certificate, and a
// certificate for the request that expires soon.
func issueForRequest(ts *testscript.TestScript, _ bool, args []string) {
	block, _ := pem.Decode([]byte(ts.ReadFile(args[0])))
	request, err := x509.ParseCertificateRequest(block.Bytes)
	ts.Check(err)
	key, now := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), time.Now()
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Test CA"}, NotBefore: now.AddDate(-1, 0, 0), NotAfter: now.AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true,
	}
	leaf := &x509.Certificate{
		RawSubject: request.RawSubject, DNSNames: request.DNSNames, NotBefore: ca.NotBefore, NotAfter: now.AddDate(0, 0, 9),
	}
	encode := func(label string) func([]byte, error) []byte {
		return func(der []byte, err error) []byte {
			ts.Check(err)
			return pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})
		}
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), slices.Concat(
		encode("PRIVATE KEY")(x509.MarshalPKCS8PrivateKey(key)),
		encode("CERTIFICATE")(x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)),
		encode("CERTIFICATE")(x509.CreateCertificate(rand.Reader, leaf, ca, request.PublicKey, key)),
	), 0o600))
}

package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/sys/certfile"
	"cryptoserve/tools/dev/testenv"
)

// issueExternal returns a PEM certificate for key, issued by an external CA.
func issueExternal(t *testing.T, key crypto.PublicKey, life time.Duration, change func(*x509.Certificate)) []byte {
	t.Helper()
	ca, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{"keys.example.org"}, NotBefore: time.Now().Add(-time.Second), NotAfter: time.Now().Add(life),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if change != nil {
		change(c)
	}
	der, err := x509.CreateCertificate(rand.Reader, c, &x509.Certificate{}, key, ca)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func writeText(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// hello returns a ClientHello that requests the server name and supports P-256.
func hello(name string) *tls.ClientHelloInfo {
	return &tls.ClientHelloInfo{
		ServerName: name, SupportedVersions: []uint16{tls.VersionTLS13}, SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256},
		SupportedCurves: []tls.CurveID{tls.X25519MLKEM768, tls.CurveP256},
	}
}

// TestExternalCertificateReload replaces the certificate files on a running node and checks that they are reloaded
// atomically.
func TestExternalCertificateReload(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		r, dir := newCertificates(t), t.TempDir()
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		text := func(key *ecdsa.PrivateKey) []byte {
			der, err := x509.MarshalPKCS8PrivateKey(key)
			if err != nil {
				t.Fatal(err)
			}
			return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
		}
		files := Files{Certificate: filepath.Join(dir, "api.pem"), Key: filepath.Join(dir, "api.key")}
		told := 0
		r.external, r.onChange = &externalCertificate{nodeKey: r.nodeKey, files: files, log: r.log}, func() { told++ }
		r.renew(t)
		shows := func(what string, own bool) *tls.Certificate {
			t.Helper()
			got, err := r.GetCertificate(hello("keys.example.org"))
			if err != nil || (got.Leaf == r.node.Load().Leaf) != own {
				t.Errorf("%s: the cluster's own certificate %v, %v", what, !own, err)
			}
			return got
		}
		advance(2 * time.Minute)
		shows("without files", true)
		if r.external.finding(time.Now()) == nil {
			t.Error("nobody is told that the files are not there")
		}

		writeText(t, files.Certificate, issueExternal(t, key.Public(), 40*24*time.Hour, nil))
		advance(time.Minute)
		shows("without the key", true)
		writeText(t, files.Key, text(key))
		advance(time.Minute)
		first := shows("certificate and key", false)
		if trouble := r.external.finding(time.Now()); trouble != nil || told != 1 {
			t.Errorf("%+v, told %d times", trouble, told)
		}
		if got, _ := r.GetCertificate(hello("localhost")); got.Leaf != r.node.Load().Leaf {
			t.Error("another name gets the certificate, too")
		}
		r.down.Store(true)
		shows("without the token, for a key in a file", false)
		r.down.Store(false)

		next, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		const day = 24 * time.Hour
		writeText(t, files.Certificate, issueExternal(t, next.Public(), 12*day, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(-28 * day) }))
		advance(5 * time.Minute)
		if shows("half of the next one", false) != first || r.external.finding(time.Now()) == nil {
			t.Error("half of the next one was taken, or nobody is told")
		}
		if n := strings.Count(r.lines.String(), "matches the private key"); n != 1 {
			t.Errorf("the log has the cause %d times:\n%s", n, &r.lines)
		}
		writeText(t, files.Key, text(next))
		advance(time.Minute)
		if shows("the next one", false) == first || r.external.finding(time.Now()) != nil {
			t.Error("the next one was not taken")
		}

		advance(day)
		if r.external.finding(time.Now()) != nil {
			t.Error("told too early")
		}
		advance(2 * day)
		if trouble := r.external.finding(time.Now()); trouble == nil || trouble.Code != "certificate-ends" {
			t.Errorf("nine days before the end: %+v", trouble)
		}
		advance(10 * day)
		shows("after the end", true)
	})
}

// TestExternalChain checks that findings cover the issuers, and that an invalid chain is served only if there is no
// valid one.
func TestExternalChain(t *testing.T) {
	const day = 24 * time.Hour
	nodeKey, caKey, now := newSigner(t), newSigner(t), time.Now()
	path := filepath.Join(t.TempDir(), "api.pem")
	c := &externalCertificate{nodeKey: nodeKey, files: Files{Certificate: path}, log: slog.New(slog.DiscardHandler)}
	install := func(caLife time.Duration, constraints ...string) {
		t.Helper()
		ca := &x509.Certificate{
			Subject: pkix.Name{CommonName: "CA"}, NotBefore: now.Add(-400 * day), NotAfter: now.Add(caLife),
			IsCA: true, BasicConstraintsValid: true, PermittedDNSDomains: constraints,
		}
		leaf := &x509.Certificate{DNSNames: []string{"keys.example.org"}, NotBefore: now.Add(-day), NotAfter: now.Add(365 * day)}
		var text []byte
		for template, key := range map[*x509.Certificate]crypto.Signer{ca: caKey, leaf: nodeKey} {
			der, err := x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey)
			if err != nil {
				t.Fatal(err)
			}
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
		writeText(t, path, text)
	}
	expect := func(step string, changed bool, at time.Time, code string) {
		t.Helper()
		got, gotCode := c.reload(), ""
		if f := c.finding(at); f != nil {
			gotCode = f.Code
		}
		if got != changed || gotCode != code || c.current.Load() == nil {
			t.Errorf("%s: changed %v, finding %q", step, got, gotCode)
		}
	}
	install(-day)
	expect("expired issuer at startup", true, now, "certificate-ends")
	expect("same files", false, now, "certificate-ends")
	install(100*day, "example.com")
	expect("name constraints", true, now, "configuration-not-taken")
	install(100 * day)
	expect("valid chain", true, now, "")
	expect("issuer expires first", false, now.Add(80*day), "certificate-ends")
	install(-day)
	expect("expired issuer after a valid chain", false, now, "configuration-not-taken")
	if err := c.files.Check(); !errors.Is(err, certfile.ErrValidity) {
		t.Errorf("Check: %v", err)
	}
}

func TestRequestSubject(t *testing.T) {
	long := strings.Repeat("a.", 32) + "test"
	for want, c := range map[string]ServerConfig{
		"CN=b.test":                {RequestedNames: []string{long, "b.test"}},
		"":                         {RequestedNames: []string{long}},
		"CN=b.test,O=Example,C=US": {RequestedNames: []string{"b.test"}, Subject: "O=Example,C=US"},
	} {
		text, err := c.NewRequest(newSigner(t))
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(text)
		r, err := x509.ParseCertificateRequest(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Subject.String(); got != want || !c.Matches(r) {
			t.Errorf("got subject %q, want %q", got, want)
		}
		if c.Subject = "O=Other"; c.Matches(r) {
			t.Errorf("%q: a new subject does not replace the request", want)
		}
	}
}

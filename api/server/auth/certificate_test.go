package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"math/big"
	"net"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testkeys"
)

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// newCertificate returns a self-signed certificate for key, by default valid from one hour before start to one hour
// after.
func newCertificate(t testing.TB, key crypto.Signer, edit func(*x509.Certificate)) *x509.Certificate {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "shop"},
		NotBefore: start.Add(-time.Hour), NotAfter: start.Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if edit != nil {
		edit(template)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// pin lets an application authenticate with the key of a certificate.
func (f *fixture) pin(id string, c *x509.Certificate) {
	hash := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	f.change(id, func(a *entity.Application) { a.Certificate = hash[:] })
}

func TestCertificate(t *testing.T) {
	f := newFixture(t)
	key := newKey(t)
	certificate := newCertificate(t, key, nil)
	f.pin(shop, certificate)
	s, err := f.verifier.Certificate(certificate)
	if err != nil {
		t.Fatal(err)
	}
	want := rbac.Subject{
		Kind: rbac.KindApplication, ID: shop, Tenant: "tenant-1", Credential: "key-1", ByCertificate: true, Expires: certificate.NotAfter,
	}
	if s.AllowedContexts != nil || s.Kind != want.Kind || s.ID != want.ID || s.Tenant != want.Tenant || s.Credential != want.Credential ||
		!s.ByCertificate || !s.Expires.Equal(want.Expires) {
		t.Errorf("the subject is %+v, want %+v", s, want)
	}
	if again, err := f.verifier.Certificate(certificate); err != nil || again != s {
		t.Errorf("the second request has another subject: %v, %v", again, err)
	}
	renewed := newCertificate(t, key, func(c *x509.Certificate) { c.SerialNumber = big.NewInt(2) })
	if s, err := f.verifier.Certificate(renewed); err != nil || s.ID != shop {
		t.Errorf("a new certificate of the same key gave %v, %v", s, err)
	}
}

func TestCertificateAttacks(t *testing.T) {
	key := newKey(t)
	for name, c := range map[string]struct {
		edit func(*x509.Certificate)
		want error // nil if accepted
	}{
		"as it should be":     {nil, nil},
		"expired":             {func(c *x509.Certificate) { c.NotAfter = start.Add(-time.Second) }, errExpired},
		"not valid yet":       {func(c *x509.Certificate) { c.NotBefore = start.Add(time.Second) }, errNotYetValid},
		"for servers":         {func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }, errCertificateUsage},
		"without a purpose":   {func(c *x509.Certificate) { c.ExtKeyUsage = nil }, nil},
		"for anything":        {func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageAny} }, nil},
		"for something else":  {func(c *x509.Certificate) { c.ExtKeyUsage, c.UnknownExtKeyUsage = nil, unknownUsage }, errCertificateUsage},
		"for both":            {func(c *x509.Certificate) { c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) }, nil},
		"of an authority too": {func(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			certificate := newCertificate(t, key, c.edit)
			f.pin(shop, certificate)
			s, err := f.verifier.Certificate(certificate)
			if c.want != nil {
				wantUnauthenticated(t, err, c.want)
			} else if err != nil || s.ID != shop {
				t.Errorf("got %v, %v, want subject %v", s, err, shop)
			}
		})
	}
	t.Run("not pinned", func(t *testing.T) {
		f := newFixture(t)
		f.pin(shop, newCertificate(t, key, nil))
		_, err := f.verifier.Certificate(newCertificate(t, newKey(t), nil)) // with the same name and purpose
		wantUnauthenticated(t, err, errUnknownApplication)
	})
	t.Run("expires between two requests", func(t *testing.T) {
		f := newFixture(t)
		certificate := newCertificate(t, key, nil)
		f.pin(shop, certificate)
		if _, err := f.verifier.Certificate(certificate); err != nil {
			t.Fatal(err)
		}
		f.clock.at = start.Add(time.Hour + time.Second)
		_, err := f.verifier.Certificate(certificate)
		wantUnauthenticated(t, err, errExpired)
	})
	t.Run("disabled", func(t *testing.T) {
		f := newFixture(t)
		certificate := newCertificate(t, key, nil)
		f.pin(shop, certificate)
		f.change(shop, func(a *entity.Application) { a.Status = entity.Disabled })
		_, err := f.verifier.Certificate(certificate)
		wantUnauthenticated(t, err, errUnknownApplication)
	})
	t.Run("given to another application", func(t *testing.T) {
		f := newFixture(t)
		certificate := newCertificate(t, key, nil)
		f.pin(shop, certificate)
		if _, err := f.verifier.Certificate(certificate); err != nil {
			t.Fatal(err)
		}
		f.change(shop, func(a *entity.Application) { a.Certificate = nil })
		_, err := f.verifier.Certificate(certificate)
		wantUnauthenticated(t, err, errUnknownApplication)
		f.pin(blog, certificate)
		if s, err := f.verifier.Certificate(certificate); err != nil || s.ID != blog || s.Tenant != "tenant-2" {
			t.Errorf("got %v, %v, want subject %v in tenant-2", s, err, blog)
		}
	})
	t.Run("key rotated", func(t *testing.T) {
		f := newFixture(t)
		certificate := newCertificate(t, key, nil)
		f.pin(shop, certificate)
		first, err := f.verifier.Certificate(certificate)
		if err != nil {
			t.Fatal(err)
		}
		f.change(shop, func(a *entity.Application) { a.KeyID = "key-9" })
		if s, err := f.verifier.Certificate(certificate); err != nil || s == first || s.Credential != "key-9" {
			t.Errorf("got %v, %v, want a new subject with credential key-9", s, err)
		}
	})
}

// unknownUsage is a nonstandard extended key usage.
var unknownUsage = []asn1.ObjectIdentifier{{1, 3, 6, 1, 4, 1, 99999, 1}}

// TestStolenCertificate checks that the TLS handshake fails if the client presents a certificate without holding its
// private key.
func TestStolenCertificate(t *testing.T) {
	serverKey := newKey(t)
	now := func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	}
	server := tls.Certificate{Certificate: [][]byte{newCertificate(t, serverKey, now).Raw}, PrivateKey: serverKey}
	key := newKey(t)
	certificate := newCertificate(t, key, now)
	for name, private := range map[string]*ecdsa.PrivateKey{"with its key": key, "stolen": newKey(t)} {
		t.Run(name, func(t *testing.T) {
			a, b := net.Pipe()
			defer func() { _ = a.Close() }()
			end := tls.Server(a, &tls.Config{
				Certificates: []tls.Certificate{server}, ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS13,
			})
			go func() {
				client := tls.Client(b, &tls.Config{
					InsecureSkipVerify: true, MinVersion: tls.VersionTLS13,
					GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
						return &tls.Certificate{Certificate: [][]byte{certificate.Raw}, PrivateKey: private}, nil
					},
				})
				_ = client.Handshake() // only the server's result is checked
				_, _ = client.Read(make([]byte, 1))
				_ = b.Close()
			}()
			err := end.Handshake()
			if (err == nil) != (private == key) {
				t.Errorf("the handshake ended with %v", err)
			}
			if err == nil && len(end.ConnectionState().PeerCertificates) != 1 {
				t.Error("the server sees no certificate")
			}
		})
	}
}

func TestFIPSModeRejectsWeakClientKeys(t *testing.T) {
	f := newFixture(t)
	certificate := newCertificate(t, testkeys.RSAExponent3(), nil)
	f.pin(shop, certificate)

	for mode, want := range map[algs.Mode]error{algs.Preferred: nil, algs.Enabled: errWeakKey} {
		verifier, err := NewVerifier(VerifierConfig{Directory: f.fakeDirectory, Now: f.clock.now, FIPS: mode})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := verifier.Certificate(certificate); !errors.Is(err, want) {
			t.Errorf("mode %s: got %v, want %v", mode, err, want)
		}
	}
}

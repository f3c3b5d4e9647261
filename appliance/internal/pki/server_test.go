package pki

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// flakySigner is a software signer that can be made to fail.
type flakySigner struct {
	crypto.Signer
	broken atomic.Bool
	calls  atomic.Int64
}

func (s *flakySigner) Sign(r io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	s.calls.Add(1)
	if s.broken.Load() {
		return nil, errors.New("the token does not answer")
	}
	return s.Signer.Sign(r, digest, o)
}

func newSigner(t *testing.T) *flakySigner {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &flakySigner{Signer: key}
}

// serverFixture holds server certificates after their initial issuance. Renewal runs inside a synctest bubble.
type serverFixture struct {
	*ServerCertificates
	ca    *flakySigner
	roots *x509.CertPool
	down  atomic.Bool
	lines bytes.Buffer
}

func newCertificates(t *testing.T) *serverFixture {
	t.Helper()
	r := &serverFixture{ca: newSigner(t), roots: x509.NewCertPool()}
	der, err := newCACertificate("cluster_1", r.ca, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	r.roots.AddCert(certificate)
	r.ServerCertificates = &ServerCertificates{
		currentIssuer: func() *issuer { return &issuer{certificate, r.ca} }, nodeKey: newSigner(t), nodeID: "node_1",
		names:   []string{"localhost", "keys.example.org", "192.0.2.7", "2001:db8::7"},
		log:     slog.New(slog.NewTextHandler(&r.lines, nil)),
		hsmDown: func() (time.Time, bool) { return time.Time{}, r.down.Load() },
		hsmBusy: func() bool { return false }, handshakes: newHandshakeSlots(4),
		hsmReserve: func() func() { return func() {} },
	}
	if err := r.issue(time.Now()); err != nil {
		t.Fatal(err)
	}
	return r
}

// renew runs the renewal in the background until the test ends.
func (r *serverFixture) renew(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.Run(ctx, time.Minute)
	}()
	t.Cleanup(func() {
		stop()
		<-done
	})
}

// advance moves the fake clock forward by d and waits for the work that becomes due.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestCertificateNames(t *testing.T) {
	r := newCertificates(t)
	for what, c := range map[string]*x509.Certificate{"node": r.node.Load().Leaf, "standby": r.standby.Load().Leaf} {
		for _, name := range r.names {
			if _, err := c.Verify(x509.VerifyOptions{Roots: r.roots, DNSName: name}); err != nil {
				t.Errorf("%s certificate for %s: %v", what, name, err)
			}
		}
		if _, err := c.Verify(x509.VerifyOptions{Roots: r.roots, DNSName: "other.example.org"}); err == nil {
			t.Errorf("the %s certificate is good for any name", what)
		}
		if len(c.DNSNames) != 2 || len(c.IPAddresses) != 2 || c.IsCA {
			t.Errorf("%s certificate: names %v, addresses %v, CA %v", what, c.DNSNames, c.IPAddresses, c.IsCA)
		}
	}
	if a, b := r.node.Load().Leaf.NotAfter, r.standby.Load().Leaf.NotAfter; !a.After(b) {
		t.Errorf("the node certificate ends at %v, the standby at %v", a, b)
	}
}

func TestCertificateOfAHandshake(t *testing.T) {
	r := newCertificates(t)
	for _, down := range []bool{false, true, false} {
		r.down.Store(down)
		want := r.node.Load()
		if down {
			want = r.standby.Load()
		}
		if got, err := r.GetCertificate(nil); err != nil || got.Leaf != want.Leaf {
			t.Errorf("token down %v: got the other certificate, %v", down, err)
		}
	}
}

func TestStandbyCertificateIsRenewedDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCertificates(t)
		r.renew(t)
		node, standby := r.node.Load(), r.standby.Load()
		advance(standbyLifetime/2 - time.Minute)
		if r.node.Load() != node || r.standby.Load() != standby {
			t.Error("renewed before half of the life is over")
		}
		advance(2 * time.Minute)
		if r.node.Load() != node || r.standby.Load() == standby {
			t.Fatal("want a new standby certificate and the same node certificate after one day")
		}
		if key := standby.PrivateKey.(*ecdsa.PrivateKey); key.Equal(r.standby.Load().PrivateKey) {
			t.Error("the standby keeps its key")
		}
		if left := time.Until(r.standby.Load().Leaf.NotAfter); left < standbyLifetime-3*time.Minute {
			t.Errorf("the new standby is good for %v", left)
		}
		renewed := r.standby.Load()
		advance(standbyLifetime/2 - 3*time.Minute)
		if r.standby.Load() != renewed {
			t.Error("renewed a second time too early")
		}
		advance(5 * time.Minute)
		if r.standby.Load() == renewed {
			t.Error("not renewed a second time")
		}
		if r.lines.Len() > 0 {
			t.Errorf("the log has:\n%s", &r.lines)
		}
	})
}

// After the CA is replaced, the server presents certificates from the new CA within a minute.
func TestCertificatesComeFromTheCAInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCertificates(t)
		var next atomic.Pointer[issuer]
		next.Store(r.currentIssuer())
		r.currentIssuer = next.Load
		r.renew(t)
		signer := newSigner(t)
		der, err := newCACertificate("cluster_1", signer, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		before := r.node.Load()
		advance(2 * time.Minute)
		if r.node.Load() != before {
			t.Error("renewed without a reason")
		}
		next.Store(&issuer{certificate, signer})
		advance(2 * time.Minute)
		for what, c := range map[string]*x509.Certificate{"node": r.node.Load().Leaf, "standby": r.standby.Load().Leaf} {
			if err := c.CheckSignatureFrom(certificate); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}

func TestCertificatesThatCannotBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCertificates(t)
		r.renew(t)
		node, standby := r.node.Load(), r.standby.Load()
		for streak := 1; streak <= 2; streak++ {
			r.ca.broken.Store(true)
			before := r.ca.calls.Load()
			advance(standbyLifetime/2 + 10*time.Minute)
			if r.node.Load() != node || r.standby.Load() != standby {
				t.Fatal("the old certificates were not kept")
			}
			if n := r.ca.calls.Load() - before; n < 10 {
				t.Errorf("tried %d times in ten minutes", n)
			}
			if n := strings.Count(r.lines.String(), "failed to renew"); n != streak {
				t.Errorf("%d lines after %d rows of failures:\n%s", n, streak, &r.lines)
			}
			r.ca.broken.Store(false)
			advance(time.Minute)
			if r.standby.Load() == standby {
				t.Fatal("not renewed when the token was back")
			}
			if n := strings.Count(r.lines.String(), "after earlier failure"); n != streak {
				t.Errorf("%d lines after %d recoveries:\n%s", n, streak, &r.lines)
			}
			standby = r.standby.Load()
		}
	})
}

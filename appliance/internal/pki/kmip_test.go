package pki

import (
	"bytes"
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testkeys"
)

func init() { generateRSAKey = func() (crypto.Signer, error) { return testkeys.RSA(2048, 0), nil } }

// masterKeys is a derive.HSM that holds the given generations, newest first.
type masterKeys []uint32

func (m *masterKeys) Held() []uint32           { return *m }
func (m *masterKeys) Generation(string) uint32 { return (*m)[0] }

func (m *masterKeys) ExpandWith(_ context.Context, generation uint32, info []byte, _ int) (sensitive.Bytes, error) {
	if !slices.Contains(*m, generation) {
		return sensitive.Bytes{}, errors.New("no such master key")
	}
	sum := sha256.Sum256(fmt.Append(nil, generation, info))
	return sensitive.New(sum[:]), nil
}

type kmipFixture struct {
	*KMIPCertificates
	t        *testing.T
	server   *serverFixture
	dir      datadir.Dir
	held     masterKeys
	endpoint KMIPEndpoint
	nodes    []*entity.Member
	stale    bool

	wallError, referenceError time.Duration
}

// runKMIP runs a test in a synctest bubble, with the ECDSA certificate that the node issued first.
func runKMIP(t *testing.T, test func(t *testing.T, f *kmipFixture, first *x509.Certificate)) {
	synctest.Test(t, func(t *testing.T) {
		f := &kmipFixture{t: t, server: newCertificates(t), dir: datadir.Dir(t.TempDir()), held: masterKeys{1}}
		files := Files{Certificate: f.dir.Path("api.pem"), Optional: true}
		f.server.external = &externalCertificate{nodeKey: f.server.nodeKey, files: files, log: f.server.log}
		f.endpoint = KMIPEndpoint{Names: f.server.names, Port: "5696"}
		test(t, f, f.restart())
	})
}

func (f *kmipFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *kmipFixture) restart() *x509.Certificate {
	f.KMIPCertificates = &KMIPCertificates{
		api: f.server.ServerCertificates, store: kmipStore{dir: f.dir, hsm: &f.held, nodeID: "node_1"},
		members: func() ([]*entity.Member, bool) { return f.nodes, !f.stale },
		clock: func() clock.Reading {
			return clock.Reading{Wall: time.Now().Add(f.wallError), Reference: time.Now().Add(f.referenceError)}
		},
	}
	f.Configure(new(f.endpoint))
	return f.get(hello("unlisted.example.org"))
}

func (f *kmipFixture) get(hello *tls.ClientHelloInfo) *x509.Certificate {
	c, err := f.GetCertificate(hello)
	f.must(err)
	return c.Leaf
}

func (f *kmipFixture) after(d time.Duration) *x509.Certificate {
	time.Sleep(d)
	f.refresh(f.t.Context())
	return f.get(hello(""))
}

func (f *kmipFixture) revoked(c *x509.Certificate) bool {
	f.t.Helper()
	ca := f.server.currentIssuer().certificate
	der, err := f.CRL(crlPath(ca))
	f.must(err)
	list, err := x509.ParseRevocationList(der)
	f.must(err)
	f.must(list.CheckSignatureFrom(ca))
	if time.Now().After(list.NextUpdate) {
		f.t.Error("the CRL has expired")
	}
	return slices.ContainsFunc(list.RevokedCertificateEntries,
		func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(c.SerialNumber) == 0 })
}

func sameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// rsaOnly connects by IP address and requests OCSP stapling, for which the API prefers the node's certificate.
var rsaOnly = &tls.ClientHelloInfo{
	SupportedVersions: []uint16{tls.VersionTLS12}, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384},
	SignatureSchemes: []tls.SignatureScheme{tls.PKCS1WithSHA256, tls.ECDSAWithP256AndSHA256},
	SupportedCurves:  []tls.CurveID{tls.CurveP256}, Extensions: []uint16{statusRequestExtension},
}

func TestKMIPCertificateIsStable(t *testing.T) {
	runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
		second := f.get(rsaOnly)
		for algorithm, c := range map[x509.PublicKeyAlgorithm]*x509.Certificate{x509.ECDSA: first, x509.RSA: second} {
			_, err := c.Verify(x509.VerifyOptions{Roots: f.server.roots, DNSName: "192.0.2.7"})
			if err != nil || c.PublicKeyAlgorithm != algorithm || c.Subject.CommonName != "keys.example.org" {
				t.Errorf("%s: got %s for %s: %v", algorithm, c.PublicKeyAlgorithm, c.Subject, err)
			}
		}
		same := func(event string, got *x509.Certificate) {
			if !got.Equal(first) || !f.get(rsaOnly).Equal(second) {
				t.Errorf("%s changed the certificates: %s", event, &f.server.lines)
			}
		}
		same("a restart", f.restart())
		same("time", f.after(4*365*24*time.Hour))

		f.held = masterKeys{2, 1}
		f.must(f.Reseal(t.Context(), 2))
		f.held = masterKeys{2}
		same("retiring the master key", f.restart())

		f.held = nil
		f.restart()
		f.held = masterKeys{2}
		same("an HSM error at startup", f.after(kmipInterval))

		ca := f.server.currentIssuer()
		renewed, err := ca.renew(time.Now())
		f.must(err)
		f.server.currentIssuer = func() *issuer { return &issuer{renewed, ca.signer} }
		if same("a CA renewal", f.after(0)); !bytes.Equal(f.inUse()[kmipRSA].Certificate[1], renewed.Raw) {
			t.Error("the chain has the previous CA certificate")
		}

		f.server.down.Store(true)
		f.server.ca.broken.Store(true)
		same("an HSM outage", f.after(2*crlRenewal))

		f.server.down.Store(false)
		f.stale, f.server.currentIssuer = true, newCertificates(t).currentIssuer
		same("a stale replica", f.restart())

		file, err := f.store.read()
		if f.must(err); bytes.Contains(file.Keys[kmipRSA], testkeys.RSA(2048, 0).Primes[0].Bytes()) {
			t.Error("the key is stored in plaintext")
		}
	})
}

func TestKMIPCertificateIsReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*kmipFixture)
		keepsKey bool
	}{
		"name":         {func(f *kmipFixture) { f.endpoint.Names = slices.Concat(f.endpoint.Names, []string{"new"}) }, true},
		"port":         {func(f *kmipFixture) { f.endpoint.Port = "5697" }, true},
		"CA rotation":  {func(f *kmipFixture) { f.server.currentIssuer = newCertificates(f.t).currentIssuer }, false},
		"expiry":       {func(*kmipFixture) { time.Sleep(kmipLifetime) }, false},
		"corrupt file": {func(f *kmipFixture) { writeText(f.t, f.dir.Path(kmipCertificateFile), []byte(`{"format":1}`)) }, false},
		"deleted file": {func(f *kmipFixture) { f.must(os.Remove(f.dir.Path(kmipCertificateFile))) }, false},
		"retired key":  {func(f *kmipFixture) { f.held = masterKeys{2} }, false},
	} {
		runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
			c.change(f)
			next := f.restart()
			repeated := next.SerialNumber.Cmp(first.SerialNumber) == 0 && bytes.Equal(next.AuthorityKeyId, first.AuthorityKeyId)
			if repeated || sameKey(first, next) != c.keepsKey || len(next.CRLDistributionPoints) == 0 ||
				!f.restart().Equal(next) || f.revoked(next) {
				t.Errorf("%s: wrong replacement: %s", name, &f.server.lines)
			}
		})
	}
}

func TestKMIPFindings(t *testing.T) {
	runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
		want := func(text string) {
			t.Helper()
			if got := fmt.Sprint(f.finding(time.Now())); !strings.Contains(got, text) {
				t.Errorf("got %s, want %q", got, text)
			}
		}
		want("<nil>")
		f.after(kmipLifetime - kmipRenewal - time.Hour)
		want("will be replaced")
		f.must(os.RemoveAll(string(f.dir)))
		unsaved := f.after(2 * time.Hour)
		f.after(2 * kmipFailureNotice)
		want("could not be updated")
		f.must(f.dir.Create())
		f.after(kmipInterval)
		want("<nil>")
		if unsaved.Equal(first) || !f.restart().Equal(unsaved) {
			t.Error("the renewed certificate was not served and stored")
		}
	})
}

func TestKMIPRevocation(t *testing.T) {
	runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
		f.store.issued[fmt.Sprintf("%x", first.AuthorityKeyId)] = kmipPairsPerCA - 1
		issued := []*x509.Certificate{first}
		for _, port := range []string{"1", "2"} { // the second exceeds the limit
			f.Configure(&KMIPEndpoint{Names: f.endpoint.Names, Port: port})
			issued = append(issued, f.get(hello("")), f.get(rsaOnly))
		}
		remove := func(id string) *entity.Member {
			return &entity.Member{ID: id, Status: entity.MemberRemoved, RemovedAt: time.Now().UnixMilli()}
		}
		unavailable := func(why string) {
			if _, err := f.CRL(crlPath(f.server.currentIssuer().certificate)); fault.Of(err) != fault.Unavailable {
				t.Errorf("%s: got CRL error %v, want %v", why, err, fault.Unavailable)
			}
		}
		f.nodes = []*entity.Member{{ID: "node_1", Status: entity.MemberActive}, remove("node_2")}
		f.after(2 * crlLifetime)
		f.server.ca.broken.Store(true)
		if f.after(2 * crlRenewal); slices.ContainsFunc(issued, f.revoked) {
			t.Error("the certificate of an active node is revoked")
		}
		f.after(crlLifetime)
		unavailable("expired CRL")
		f.server.ca.broken.Store(false)
		f.after(kmipInterval)
		f.revoked(first)

		f.server.ca.broken.Store(true)
		f.nodes[0] = remove("node_1")
		f.after(kmipInterval)
		unavailable("incomplete CRL")
		f.server.ca.broken.Store(false)
		f.after(kmipInterval)
		for i, c := range issued {
			if !f.revoked(c) {
				t.Errorf("certificate %d of a removed node is not revoked", i)
			}
		}
		if got := first.SerialNumber.Text(16); got != "f0a31857cfdfb9fd2bcf050d" {
			t.Errorf("other releases cannot revoke the serial number %s", got)
		}
	})
}

func TestKMIPExternalCertificate(t *testing.T) {
	runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
		external, key := f.server.external, testkeys.RSA(2048, 0)
		writeText(t, external.files.Certificate, issueExternal(t, f.server.nodeKey.Public(), time.Hour, nil))
		if external.reload(); f.get(hello("keys.example.org")) != f.server.External() || f.get(hello("localhost")) != first {
			t.Errorf("the operator's certificate is not served for exactly its names: %s", &f.server.lines)
		}
		writeText(t, external.files.Certificate, issueExternal(t, key.Public(), time.Hour, nil))
		external.files.Key = f.dir.Path("api.key")
		writeText(t, external.files.Key, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
		if external.reload(); f.get(rsaOnly) != f.server.External() {
			t.Errorf("the operator's RSA certificate is not served: %s", &f.server.lines)
		}
	})
}

// FuzzKMIPFile also checks that the file of an earlier build still loads.
func FuzzKMIPFile(f *testing.F) {
	golden, err := os.ReadFile("testdata/" + kmipCertificateFile)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(golden)
	f.Add(golden[:len(golden)/2])
	f.Fuzz(func(t *testing.T, data []byte) {
		s := kmipStore{dir: datadir.Dir(t.TempDir()), hsm: &masterKeys{1}, nodeID: "node_1"}
		writeText(t, s.dir.Path(kmipCertificateFile), data)
		if pair, err := s.load(t.Context()); (pair == nil) == (err == nil) || err != nil && bytes.Equal(data, golden) {
			t.Errorf("load: %v", err)
		}
		s.nodeID = "node_2"
		if _, err := s.load(t.Context()); err == nil {
			t.Error("another node loaded the file")
		}
	})
}

func TestKMIPEndpoint(t *testing.T) {
	for _, c := range []struct{ names, service, bound, want string }{
		{"localhost 127.0.0.1", "", "127.0.0.1", "localhost [127.0.0.1:1 localhost:1]"},
		{"*.example 192.0.2.1 node keys", "keys", "0.0.0.0", "node [node:1 keys:1]"},
		{"localhost keys 2001:db8::1", "keys", "", "2001:db8::1 [[2001:db8::1]:1 keys:1]"},
		{"*.example", "", "", " []"},
	} {
		e := KMIPEndpoint{Names: strings.Fields(c.names), Service: c.service, Bound: c.bound, Port: "1"}
		got := fmt.Sprint(e.hostName(), " ", e.crlURLs(&x509.Certificate{SubjectKeyId: []byte{1}}))
		if strings.NewReplacer("http://", "", "/crl/01.crl", "").Replace(got) != c.want {
			t.Errorf("%+v: got hostname and CRL URLs %q, want %q apart from scheme and path", c, got, c.want)
		}
	}
}

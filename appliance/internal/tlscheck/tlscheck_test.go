package tlscheck

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"

	"cryptoserve/tools/dev/testenv"
)

// issue returns a loopback certificate from a CA with a key on the given curve, and that CA as a pool and in PEM.
func issue(t *testing.T, caCurve elliptic.Curve) (tls.Certificate, *x509.CertPool, string) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	caKey, err := ecdsa.GenerateKey(caCurve, rand.Reader)
	must(err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	end := time.Now().Add(time.Hour)
	ca := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, NotAfter: end}
	ca.Subject.CommonName = "CA"
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	must(err)
	ca, err = x509.ParseCertificate(der)
	must(err)
	leaf := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: end}
	der, err = x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
	must(err)
	pool := x509.NewCertPool()
	pool.AddCert(ca)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool,
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw}))
}

// serve accepts TLS connections on loopback and writes one byte to each. With ldap, it first answers StartTLS.
func serve(t *testing.T, config *tls.Config, ldap bool) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				if ldap {
					if request, err := ber.ReadPacket(conn); err != nil || request.Children[1].Tag != 23 {
						return
					}
					_, _ = conn.Write(ber.NewSequence("").Bytes())
				}
				secure := tls.Server(conn, config)
				_, _ = secure.Write([]byte{1})
				_, _ = io.Copy(io.Discard, secure)
			}()
		}
	}()
	return l.Addr().String()
}

// peers are TLS settings for either side of a connection, with the problem that FIPS mode has with them.
var peers = map[string]struct {
	config *tls.Config
	want   Problem
}{
	"defaults":    {&tls.Config{}, Problem{}},
	"TLS 1.2":     {&tls.Config{MaxVersion: tls.VersionTLS12}, Problem{}},
	"hybrid only": {&tls.Config{CurvePreferences: []tls.CurveID{tls.X25519MLKEM768}}, Problem{}},
	"X25519 only": {&tls.Config{CurvePreferences: []tls.CurveID{tls.X25519}}, noAlgorithms},
	"ChaCha20 only": {&tls.Config{
		MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256},
	}, noAlgorithms},
}

const dialVariable = "CRYPTOSERVE_TEST_DIAL"

// TestProbeAgreesWithFIPSMode compares Probe with the handshake of a process that runs in FIPS mode.
func TestProbeAgreesWithFIPSMode(t *testing.T) {
	testenv.Sequential(t)
	if address, caPEM, child := strings.Cut(os.Getenv(dialVariable), " "); child {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(caPEM))
		conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: roots})
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		return
	}
	check := func(name string, config *tls.Config, caCurve elliptic.Curve, want Problem) {
		certificate, roots, caPEM := issue(t, caCurve)
		config.Certificates = []tls.Certificate{certificate}
		e := Endpoint{Config: func() (*tls.Config, error) { return &tls.Config{RootCAs: roots}, nil }}
		for _, e.LDAP = range []bool{true, false} {
			e.Address = serve(t, config, e.LDAP)
			if got, err := Probe(t.Context(), &e); got != want || err != nil {
				t.Errorf("%s, StartTLS %v: %q, %v; want %q", name, e.LDAP, got.What, err, want.What)
			}
		}
		child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		child.Env = append(os.Environ(), "GODEBUG=fips140=on", dialVariable+"="+e.Address+" "+caPEM)
		if out, err := child.CombinedOutput(); (err == nil) != (want == Problem{}) {
			t.Errorf("%s in FIPS mode: %v\n%s", name, err, out)
		}
		e.Config = func() (*tls.Config, error) { return &tls.Config{RootCAs: x509.NewCertPool()}, nil }
		if _, err := Probe(t.Context(), &e); err == nil {
			t.Errorf("%s: an untrusted server has a result", name)
		}
	}
	for name, peer := range peers {
		check(name, peer.config.Clone(), elliptic.P256(), peer.want)
	}
	check("P-224 CA", &tls.Config{}, elliptic.P224(), weakCertificate)
}

func TestWatchReportsClients(t *testing.T) {
	certificate, roots, _ := issue(t, elliptic.P256())
	server, reported := &tls.Config{Certificates: []tls.Certificate{certificate}}, make(chan Client, 1)
	Watch(server, func(c Client) { reported <- c })
	address := serve(t, server, false)
	for name, peer := range peers {
		config := peer.config.Clone()
		config.RootCAs = roots
		conn, err := tls.Dial("tcp", address, config)
		if err == nil {
			_, err = conn.Read(make([]byte, 1)) // the server has finished its handshake
			conn.Close()
		}
		var got Client
		if len(reported) > 0 {
			got = <-reported
		}
		if err != nil || got.Problem != peer.want || got != (Client{}) && got.Host != "127.0.0.1" {
			t.Errorf("%s: %+v, %v; want %q", name, got, err, peer.want.What)
		}
	}
	// A Go client always offers Extended Master Secret.
	old := &tls.ClientHelloInfo{SupportedVersions: []uint16{tls.VersionTLS12}, CipherSuites: approvedSuites12, SupportedCurves: approvedCurves}
	if got := checkHello(old); got != noEMS {
		t.Errorf("TLS 1.2 without the extension: %q", got.What)
	}
}

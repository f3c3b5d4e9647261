package client

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

func wantAdvice(t *testing.T, err error, want string) {
	t.Helper()
	got := ConnectionAdvice(err, SettingNames{Server: "SERVER", CA: "ROOTS", Timeout: "LIMIT"})
	if !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("%v: got the advice %q, want %q", err, got, want)
	}
}

func connectionFailure(t *testing.T, server *httptest.Server, roots *x509.CertPool) error {
	t.Helper()
	defer server.Close()
	c, err := New(Config{Server: "https://" + server.Listener.Addr().String(), Roots: roots, Retry: Retry{Attempts: 1}})
	if err != nil {
		t.Fatal(err)
	}

	_, err = c.State(t.Context())
	return err
}

func TestAdviceForCertificates(t *testing.T) {
	type template = *x509.Certificate
	past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	issue := func(c template, issuer string) template {
		der, err := x509.CreateCertificate(rand.Reader, c, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key)
		if err == nil {
			c, err = x509.ParseCertificate(der)
		}
		if err != nil {
			t.Fatal(err)
		}
		return c
	}

	for want, change := range map[string]func(ca, leaf template){
		"not from a trusted CA; set ROOTS":    func(ca, _ template) { ca.Subject.CommonName = "other" },
		"CA certificate has expired":          func(ca, _ template) { ca.NotAfter = past },
		"CA certificate is not valid yet":     func(ca, _ template) { ca.NotBefore = future },
		"node's certificate has expired":      func(_, leaf template) { leaf.NotAfter = past },
		"node's certificate is not valid yet": func(_, leaf template) { leaf.NotBefore = future },
		"use one of them in SERVER":           func(_, leaf template) { leaf.IPAddresses = nil },
		"not valid for this TLS server": func(_, leaf template) {
			leaf.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		},
		"sealed or not set up": func(_, leaf template) {
			leaf.Subject.CommonName = wire.TemporaryCertificateName
			leaf.IPAddresses = nil
		},
	} {
		ca := &x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, NotAfter: future, IsCA: true, BasicConstraintsValid: true}
		leaf := &x509.Certificate{NotAfter: future, IPAddresses: []net.IP{{127, 0, 0, 1}, net.IPv6loopback}}
		change(ca, leaf)
		roots := x509.NewCertPool()
		roots.AddCert(issue(ca, ca.Subject.CommonName))

		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{issue(leaf, "ca").Raw}, PrivateKey: key}}}
		server.StartTLS()

		wantAdvice(t, connectionFailure(t, server, roots), want)
	}
}

func TestAdviceForTheNetwork(t *testing.T) {
	wantAdvice(t, connectionFailure(t, httptest.NewServer(http.NotFoundHandler()), nil), "plain HTTP")

	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	late := func(last error) error { return fmt.Errorf("%w: %w", context.DeadlineExceeded, last) }
	for failed, want := range map[*ConnectError]string{
		{Err: refused}: "nothing accepts connections",
		{Err: &net.OpError{Op: "proxyconnect", Err: refused}}: "HTTPS_PROXY",
		{Err: &net.DNSError{IsTimeout: true}}:                 "cannot be resolved",
		{Err: syscall.ETIMEDOUT}:                              "increase LIMIT",
		{Err: errUnresponsive}:                                "increase LIMIT",
		{Err: io.EOF, Sent: true}:                             "interrupted",
		{Err: syscall.EHOSTUNREACH}:                           "check SERVER, the network",
	} {
		wantAdvice(t, failed, want)
		wantAdvice(t, late(failed), want)
	}

	wantAdvice(t, context.DeadlineExceeded, "increase LIMIT")
	for _, other := range []error{nil, context.Canceled, late(&Error{Status: http.StatusServiceUnavailable})} {
		wantAdvice(t, other, "")
	}
}

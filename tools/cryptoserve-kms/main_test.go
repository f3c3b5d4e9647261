package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	kmsapi "k8s.io/kms/apis/v2"

	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/release"
)

func TestCommandLine(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	write := func(name, content string) string {
		a.Check(os.WriteFile(a.path(name), []byte(content), 0o600))
		return a.path(name)
	}
	expect := func(code int, text string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		got := run(t.Context(), append([]string{"--config", a.path("config.yaml")}, args...), &out, &out)
		if got != code || !strings.Contains(out.String(), text) || strings.Contains(out.String(), "s3cret") {
			t.Errorf("%v: exit code %d, want %d and %q:\n%s", args, got, code, text, &out)
		}
	}
	expect(exitOK, "cryptoserve-kms "+release.Version+" (go", "--version")
	expect(exitOK, "ok key_kubernetes_", "check")
	expect(exitUsage, "a command is required")
	expect(exitUsage, "unknown command", "start")
	expect(exitUsage, "unknown flag", "serve", "--listen")
	expect(exitUsage, "missing.yaml", "serve", "--config", a.path("missing.yaml"))
	expect(exitUsage, "line 2", "serve", "--config", write("typo.yaml", "version: 1\ncontxt: a"))
	expect(exitUsage, "must be 1", "serve", "--config", write("newer.yaml", "version: 2"))
	expect(exitUsage, "must be positive", "serve", "--config", write("zero.yaml", "node_timeout: 0s"))
	expect(exitUsage, "--context", "serve", "--config", write("empty.yaml", "version: 1"))
	expect(exitUsage, "app create", "serve", "--config", a.path("empty.yaml"), "--context", "a")
	expect(exitUsage, "client-key add", "serve", "--token-file", write("refresh.json", `{"refresh_token":"s3cret"}`))
	expect(exitUsage, "--server", "serve", "--token-file", write("bare", "s3cret"))
	expect(exitUsage, "must be a path", "serve", "--token-file", "cs_s3cret")
	expect(exitUsage, "https://", "serve", "--server", "http://127.0.0.1:1")
	expect(exitUsage, "CA file", "serve", "--ca", a.path("empty.yaml"))
	expect(exitUsage, "abstract", "serve", "--socket", "unix:///@kms")
	expect(exitUsage, "at most 107", "serve", "--socket", a.path(strings.Repeat("a", 107)))
	expect(exitError, "must exist", "serve", "--socket", a.path("missing/kms.sock"))
	expect(exitConflict, "not a socket", "serve", "--socket", a.path("bare"))
	expect(exitDenied, "must exist", "check", "--context", "other")
	a.grant(wire.Grant{Encrypt: true})
	expect(exitDenied, "decrypt grants", "check")
	a.seal()
	expect(exitNotReady, "sealed", "check")
	ca := write("ca.pem", must(credentials.LoadApp(a.path("credential.json"))).CA)
	expect(exitNotReady, "sealed", "check", "--ca", ca, "--server", untrustedServer(t, wire.TemporaryCertificateName))
	unlisted := untrustedServer(t, "other")
	expect(exitError, "set ca", "check", "--ca", ca, "--server", unlisted)
	expect(exitError, "check the clocks", "check", "--ca", ca, "--server", unlisted)
	expect(exitError, "system roots", "check", "--server", unlisted)
	expect(exitOK, "only if the file lists one of the servers", "--help")
}

// untrustedServer returns the URL of a server with an expired, self-signed certificate.
func untrustedServer(t *testing.T, name string) string {
	t.Helper()
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

func TestServeCommand(t *testing.T) {
	t.Parallel()
	a := newAppliance(t, 1)
	a.seal()
	ctx, stop := context.WithCancel(t.Context())
	waiting, exited := context.WithCancel(t.Context())
	var out syncBuffer
	code := make(chan int, 1)
	go func() {
		defer exited()
		code <- run(ctx, []string{"serve", "--config", a.path("config.yaml")}, &out, &out)
	}()
	s, err := dial(t, a.path("kms.sock")).Status(waiting, &kmsapi.StatusRequest{}, grpc.WaitForReady(true))
	if err != nil || !strings.Contains(s.Healthz, "sealed") {
		t.Errorf("status %v, %v", s, err)
	}
	stop()
	if got := <-code; got != exitOK || exists(a.path("kms.sock")) {
		t.Errorf("exit code %d, or the socket remains:\n%s", got, out.String())
	}
}

// The example must be valid with its optional settings enabled, and show their defaults.
func TestExampleConfiguration(t *testing.T) {
	t.Parallel()
	example := must(os.ReadFile("../package/kms/config.yaml"))
	path := t.TempDir() + "/config.yaml"
	must(0, os.WriteFile(path, regexp.MustCompile(`(?m)^#([a-z])`).ReplaceAll(example, []byte("$1")), 0o600))
	cfg, err := (&options{file: path}).load(t.Context())
	if err != nil || cfg.Socket != defaultSocket || cfg.NodeTimeout != defaultNodeTimeout || len(cfg.Servers) == 0 {
		t.Errorf("got %+v, %v, want the default socket and node timeout, and at least one server", cfg, err)
	}
}

package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// runAgainst runs a command line against a test server, trusting the certificate "ca".
func runAgainst(t *testing.T, server *httptest.Server, ca *x509.Certificate, args ...string) (int, string) {
	t.Helper()
	env := map[string]string{
		"CRYPTOSERVE_SERVER": server.URL, "CRYPTOSERVE_CA": filepath.Join(t.TempDir(), "ca.pem"),
		"CRYPTOSERVE_TOKEN": goodToken, "CRYPTOSERVE_SETUP": filepath.Join(t.TempDir(), "setup.json"),
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})
	if err := os.WriteFile(env["CRYPTOSERVE_CA"], text, 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	code := run(t.Context(), args, func(name string) string { return env[name] }, strings.NewReader(""), &out, &out)
	return code, out.String()
}

func selfSigned(t *testing.T, name string) tls.Certificate {
	t.Helper()
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{"node"}, NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// An unverified node can make status report that it is sealed, and nothing else.
func TestStatusOfUnverifiedNode(t *testing.T) {
	for _, c := range []struct {
		name, state string
		want        int
	}{
		{wire.TemporaryCertificateName, wire.StateSealed, exitNotReady},
		{wire.TemporaryCertificateName, wire.StateOperational, exitError},
		{"another name", wire.StateSealed, exitError},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "" {
				t.Error("a credential was sent to an unverified node")
			}
			writeResponse(w, 200, "application/json", wire.State{State: c.state, Summary: "forged text"})
		}))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{selfSigned(t, c.name)}}
		server.StartTLS()
		code, out := runAgainst(t, server, selfSigned(t, "CA").Leaf, "status")
		server.Close()
		if code != c.want || strings.Contains(out, "forged") {
			t.Errorf("%s, %s: exit code %d: %s", c.name, c.state, code, out)
		}
	}
}

func TestStatusWaitsForReadiness(t *testing.T) {
	var probes atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/health/state":
			writeResponse(w, 200, "application/json", wire.State{State: wire.StateDegraded})
		case probes.Add(1) == 1:
			writeResponse(w, 503, "application/json", wire.Health{Status: "unavailable"})
		default:
			writeResponse(w, 200, "application/json", wire.Health{Status: "ok"})
		}
	}))
	defer server.Close()
	if code, out := runAgainst(t, server, server.Certificate(), "status", "--wait"); code != 0 || probes.Load() != 2 {
		t.Errorf("exit code %d after %d probes: %s", code, probes.Load(), out)
	}
}

func TestStatusWaitsUntilAStandbyReplicates(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		state := wire.State{State: wire.StateOperational, Reasons: []wire.Reason{{Code: "standby"}}}
		if requests.Add(1) <= 2 {
			state.State, state.Reasons = wire.StateDegraded, append(state.Reasons, wire.Reason{Code: "standby-disconnected"})
		}
		writeResponse(w, 200, "application/json", state)
	}))
	defer server.Close()
	code, out := runAgainst(t, server, server.Certificate(), "status", "--wait")
	if code != 0 || strings.Contains(out, "standby-disconnected") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

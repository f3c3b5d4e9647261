package main

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestSavedLoginFollowsTheCluster logs in to a node and loses it. The service name is down throughout.
func TestSavedLoginFollowsTheCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var servers atomic.Pointer[[]string] // the first is the service name
	start := func(name string, certificates ...tls.Certificate) *httptest.Server {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if list := *servers.Load(); name != "impostor" {
				w.Header().Set(wire.ServiceHeader, list[0])
				w.Header().Set(wire.ServersHeader, strings.Join(list, ","))
			} else {
				t.Error("a server with an untrusted certificate received a request")
			}
			writeResponse(w, http.StatusOK, "application/json", map[string]any{
				"token": goodToken, "user": wire.User{Name: name},
			})
		}))
		s.TLS = &tls.Config{Certificates: certificates, MinVersion: tls.VersionTLS12}
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.StartTLS()
		t.Cleanup(s.Close)
		return s
	}
	primary, standby, service := start("primary"), start("standby"), start("impostor", selfSigned(t, "impostor"))
	servers.Store(&[]string{service.URL, primary.URL})

	home := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: primary.Certificate().Raw})
	caFile := filepath.Join(home, "ca.pem")
	if err := os.WriteFile(caFile, ca, 0o600); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"CRYPTOSERVE_HOME": home, "CRYPTOSERVE_SETUP": filepath.Join(home, "setup.json")}
	expect := func(code int, says string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		getenv := func(name string) string { return env[name] }
		got := run(t.Context(), args, getenv, strings.NewReader("password"), &out, &out)
		if got != code || !strings.Contains(out.String(), says) {
			t.Fatalf("%v: exit code %d, want %d and %q:\n%s", args, got, code, says, &out)
		}
	}
	expect(0, "primary", "login", "--user", "ann", "--password-stdin", "--server", primary.URL, "--ca", caFile)
	saved, err := credentials.Store{Dir: home}.LoadSession(credentials.ReadFile)
	if err != nil || saved.Server != service.URL+","+primary.URL || saved.ServerURL != primary.URL {
		t.Fatalf("the login has the wrong servers, or %v", err)
	}

	servers.Store(&[]string{service.URL, primary.URL, standby.URL})
	expect(0, "primary", "whoami")
	primary.Close()
	expect(0, "standby", "whoami")
	expect(0, "standby", "whoami", "--server", standby.URL)
	expect(exitNotReady, primary.URL, "whoami", "--server", primary.URL)
	expect(exitNotReady, primary.URL, "seal", "--yes")
}

func TestCredentialFileNamesTheService(t *testing.T) {
	const service, node, alias = "https://keys:8443", "https://node-1:8443", "https://alias"
	var a app
	file := credentials.App{Servers: []string{node}}
	if a.addServers(&file, &connection{server: alias}); file.Nodes() != alias+","+node {
		t.Errorf("without a service name: %s", file.Nodes())
	}
	a.addresses.Store(&client.Addresses{Service: service})
	a.addServers(&file, &connection{server: alias})
	if file.Server != service || !slices.Equal(file.Servers, []string{service, node, alias}) {
		t.Errorf("with a service name: %s and %v", file.Server, file.Servers)
	}
}

func TestCommandsThatAddressOneNode(t *testing.T) {
	for line, want := range map[string]bool{
		"status": true, "doctor": true, "support bundle": true, "seal": true,
		"seal node-2": false, "seal --all": false, "cluster status": false,
	} {
		cmd, args, err := (&app{getenv: func(string) string { return "" }}).root().Find(strings.Fields(line))
		if err != nil || cmd.ParseFlags(args) != nil || addressesOneNode(cmd, cmd.Flags().Args()) != want {
			t.Errorf("%s: want %t, or %v", line, want, err)
		}
	}
}

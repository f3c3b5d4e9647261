package main

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
)

func TestStatusListsPendingDecisionsAndExpiries(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		writeResponse(w, 200, "application/json", map[string]any{
			"/health/ready":   wire.Health{Status: "ok"},
			"/health/state":   wire.State{State: wire.StateOperational},
			"/api/v1/session": wire.WhoAmIResponse{Actions: []string{"cluster.read"}},
			"/api/v1/cluster": wire.Cluster{DualControl: &wire.DualControl{Summary: "in force"}},
			"/api/v1/overview": wire.Overview{
				Health: &wire.HealthReport{Status: wire.HealthHealthy, Summary: "all nodes"}, Waiting: []wire.Waiting{{ID: "approval_1"}},
				Expiring: []wire.ExpiringItem{{Name: "token_1", ExpiresAt: "2030-01-02T00:00:00Z", State: "due"}}, ExpiringOmitted: 4,
			},
		}[r.URL.Path])
	}))
	defer server.Close()
	home := t.TempDir()
	env := map[string]string{
		"CRYPTOSERVE_HOME": home, "CRYPTOSERVE_SERVER": server.URL, "CRYPTOSERVE_CA": filepath.Join(home, "ca.pem"),
		"CRYPTOSERVE_SETUP": filepath.Join(home, "setup.json"),
	}
	session, err := json.Marshal(credentials.Session{Server: server.URL, Token: sessionTokenPrefix + goodToken})
	if err != nil {
		t.Fatal(err)
	}
	for path, content := range map[string][]byte{
		credentials.Store{Dir: home}.SessionPath(): session,

		env["CRYPTOSERVE_CA"]: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
	} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	getenv := func(name string) string { return env[name] }
	for line, wantReport := range map[string]bool{"status": true, "status --wait": false} {
		var out bytes.Buffer
		code := run(t.Context(), strings.Fields(line), getenv, strings.NewReader(""), &out, &out)
		text := out.String()
		if code != 0 || !strings.Contains(text, "approval_1") || strings.Contains(text, "all nodes") != wantReport {
			t.Errorf("%s: exit code %d: %s", line, code, text)
		}
		if strings.Contains(text, "dual control  in force") != wantReport {
			t.Errorf("%s: got %s, want dual control only with the health report", line, text)
		}
		for _, want := range []string{"2030-01-02", "(due): token_1", "4 more"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: got %s, want %q in it", line, text, want)
			}
		}
	}
}

package systemtest

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/metrics"
	"cryptoserve/tools/dev/testenv"
)

// metricsURL returns the URL of the node's metrics endpoint.
func (d *daemon) metricsURL() string {
	d.t.Helper()
	var found []string
	waitFor(d.t, "the log to say where metrics are", func() bool {
		found = regexp.MustCompile(`"serving metrics".*"address":"([^"]+)"`).FindStringSubmatch(d.stderr.String())
		return found != nil
	})
	return "https://" + found[1] + "/metrics"
}

// TestMetrics scrapes a node's metrics and validates them with promtool.
func TestMetrics(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := t.TempDir()
	dev(t, dir).stop()
	const token = "b4c5-of-a-test"
	file := filepath.Join(t.TempDir(), "metrics.token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := serve(t, dir, "log:\n", "metrics:\n  listen: 127.0.0.1:0\n  token_file: "+file+"\nkmip:\n  listen: 127.0.0.1:0\nlog:\n",
		"audit:\n", "audit:\n  sinks: [{name: agent, kind: file, path: "+file+".records}]\n")
	app := d.as("app.token")
	sealed := app.encrypt("user-pii", "hello")
	app.requireDecrypts("user-pii", sealed.Ciphertext, "hello")
	broken := bytes.Clone(sealed.Ciphertext)
	broken[len(broken)-1] ^= 1
	app.requireProblem(http.StatusBadRequest, "decrypt-failed", "POST", "/api/v1/crypto/decrypt", wire.DecryptRequest{Context: "user-pii", Ciphertext: broken})
	app.requireProblem(http.StatusUnauthorized, "unauthenticated", "POST", "/api/v1/auth/login", wire.LoginRequest{Username: "mallory", Password: "a guess of hers"})
	app.do("POST", "/api/v1/crypto/batch/decrypt", wire.BatchDecryptRequest{
		Context: "user-pii", Items: []wire.BatchDecryptItem{{Ciphertext: broken}, {Ciphertext: broken}},
	})

	url := d.metricsURL()
	transport := d.transport()
	t.Cleanup(transport.CloseIdleConnections)
	scrape := func(authorization string) (int, string) {
		t.Helper()
		q, err := http.NewRequest(http.MethodGet, url, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Authorization", authorization)
		a, err := (&http.Client{Transport: transport, Timeout: startTimeout}).Do(q)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		text, err := io.ReadAll(a.Body)
		if err != nil {
			t.Fatal(err)
		}
		return a.StatusCode, string(text)
	}
	for _, wrong := range []string{"", "Bearer " + token + "x", "Basic " + token, "Bearer " + d.file("app.token")} {
		if status, text := scrape(wrong); status != http.StatusUnauthorized || strings.Contains(text, "cryptoserve_") {
			t.Errorf("with %q: %d", wrong, status)
		}
	}
	status, text := scrape("Bearer " + token)
	if status != http.StatusOK {
		t.Fatalf("status %d: %s", status, text)
	}
	for _, m := range metrics.Table() {
		if m.Name == "clock_skew_seconds" || strings.HasPrefix(m.Name, "standby_") { // reported only for peers
			continue
		}
		for _, name := range m.Names() {
			if !regexp.MustCompile(`(?m)^` + name + `[ {]`).MatchString(text) {
				t.Errorf("%s is not there", name)
			}
		}
	}
	for _, line := range []string{
		`cryptoserve_node_state{state="operational"} 1`,
		`cryptoserve_http_requests_total{code="ok",route="POST /api/v1/crypto/encrypt"} 1`,
		`cryptoserve_http_requests_total{code="decrypt-failed",route="POST /api/v1/crypto/decrypt"} 1`,
		`cryptoserve_refusals_total{code="decrypt-failed"} 3`,
		`cryptoserve_verifications_failed_total{route="POST /api/v1/crypto/verify"} 0`,
		`cryptoserve_crypto_operation_duration_seconds_count{op="decrypt"} 1`,
		`cryptoserve_hsm_up 1`,
		`cryptoserve_raft_is_leader 1`,
		`cryptoserve_sign_ins_total{result="denied",way="password"} 1`,
		`cryptoserve_key_versions{state="destroyed"} 0`,
		`cryptoserve_approvals_waiting 0`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("%s is not there", line)
		}
	}
	for _, name := range []string{"user-pii", "hello", "mallory", token} {
		if strings.Contains(text, name) {
			t.Errorf("the metrics contain %q", name)
		}
	}
	if t.Failed() {
		t.Log(text)
	}
	testenv.Require(t, testenv.HasPrograms("promtool")) // tools/dev/promtool.sh installs it
	check := exec.Command("promtool", "check", "metrics")
	check.Stdin = strings.NewReader(text)
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}

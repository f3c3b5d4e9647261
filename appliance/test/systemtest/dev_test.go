package systemtest

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestDev covers a new user's first steps: start, encrypt, decrypt, refresh, rotate and restart. It is the end-to-end
// encryption test of the short tier.
func TestDev(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	for _, name := range []string{"ca.pem", "app.token", "app.refresh", "owner.token"} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || info.Mode().Perm() != 0o600 || info.Size() == 0 {
			t.Errorf("%s when the daemon is ready: %v, %v", name, info, err)
		}
	}
	app, owner := d.as("app.token"), d.as("owner.token")
	first := app.encrypt("user-pii", "hello")
	if first.Algorithm != "AES-256-GCM" || first.Format != 4 || !strings.HasPrefix(first.KeyID, "key_user-pii_") {
		t.Errorf("encrypt: got %+v, want AES-256-GCM, format 4 and a user-pii key", first)
	}
	app.requireDecrypts("user-pii", first.Ciphertext, "hello")
	app.requireDecrypts("user-pii", app.encrypt("user-pii", "").Ciphertext, "")

	list := requestOK[wire.ContextsResponse](app, http.MethodGet, "/api/v1/contexts", nil)
	var names []string
	for _, c := range list.Contexts {
		names = append(names, c.Name)
	}
	if got := strings.Join(names, " "); got != "api-secrets backup-data business-documents default general health-records internal-logs payment-data quantum-ready session-tokens user-pii" {
		t.Errorf("contexts: %s", got)
	}

	app.requireProblem(http.StatusForbidden, "forbidden", http.MethodPost, "/api/v1/contexts/user-pii/rotate", nil)
	rotated := requestOK[wire.RotateResponse](owner, http.MethodPost, "/api/v1/contexts/user-pii/rotate", nil)
	if rotated.Previous != first.KeyID || rotated.KeyID == first.KeyID || rotated.Version != 2 {
		t.Errorf("rotated %+v", rotated)
	}
	old := requestOK[wire.DecryptResponse](app, http.MethodPost, decryptPath, wire.DecryptRequest{Context: "user-pii", Ciphertext: first.Ciphertext})
	if !old.Rewrap || string(old.Plaintext) != "hello" {
		t.Errorf("after the rotation: %+v", old)
	}
	if now := app.encrypt("user-pii", "x"); now.KeyID != rotated.KeyID {
		t.Errorf("encrypts with %s after the rotation to %s", now.KeyID, rotated.KeyID)
	}
	if s := requestOK[wire.State](d.as(""), http.MethodGet, "/health/state", nil); s.State != "operational" {
		t.Errorf("state: %+v", s)
	}
	d.stop()
	verifyAudit(t, dir)

	d = dev(t, dir)
	d.as("app.token").requireDecrypts("user-pii", first.Ciphertext, "hello")
	d.stop()
	token, err := os.ReadFile(filepath.Join(dir, "app.token"))
	if err != nil {
		t.Fatal(err)
	}
	d = serve(t, dir)
	again, err := os.ReadFile(filepath.Join(dir, "app.token"))
	if err != nil || string(again) != string(token) {
		t.Error("serve wrote app.token")
	}
	d.as("app.token").requireDecrypts("user-pii", first.Ciphertext, "hello")
	d.stop()
	verifyAudit(t, dir)
}

// TestDevKeepsTheConfig edits the configuration written by initial setup, and checks that later starts use it without
// modifying it.
func TestDevKeepsTheConfig(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	dev(t, dir).stop()
	path := filepath.Join(dir, "config.yaml")
	edit(t, path, "grace: 15m0s", "grace: 0s # no key without its token")
	written, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	d := dev(t, dir, "--audit", "relaxed")
	token := filepath.Join(dir, "token")
	rename(t, token, token+".away")
	waitFor(t, "the node to fail, as it does without a grace", func() bool { return stateOf(d).State == "failed" })
	rename(t, token+".away", token)
	waitFor(t, "the node to recover", func() bool { return stateOf(d).State == "operational" })
	d.stop()
	if now, err := os.ReadFile(path); err != nil || string(now) != string(written) {
		t.Errorf("the config became, %v:\n%s", err, now)
	}
	start(t, dir, "serve", "--config", path).stop()

	moved := filepath.Join(t.TempDir(), "moved")
	rename(t, dir, moved)
	requireStartFails(t, []string{"dev", "--dir", moved, "--listen", "127.0.0.1:0"}, "another directory", dir, "correct its paths")
	edit(t, filepath.Join(moved, "config.yaml"), dir, moved)
	dev(t, moved).stop()

	// If the identity file is lost, the configuration may be the only record of the node.
	lost := t.TempDir()
	if err := os.WriteFile(filepath.Join(lost, "config.yaml"), written, 0o600); err != nil {
		t.Fatal(err)
	}
	requireStartFails(t, []string{"dev", "--dir", lost, "--listen", "127.0.0.1:0"}, "config.yaml exists but", "node.json")
}

func TestRefreshRotatesAndNoticesReuse(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"))
	anyone := d.as("")
	first := d.file("app.refresh")
	next := requestOK[wire.RefreshResponse](anyone, http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: first})
	frame := d.with(next.AccessToken).encrypt("default", "x")
	third := requestOK[wire.RefreshResponse](anyone, http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: next.RefreshToken})
	anyone.requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: first})
	// Reuse of a refresh token revokes its whole family, including the newest token.
	anyone.requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: third.RefreshToken})
	d.with(third.AccessToken).requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, decryptPath,
		wire.DecryptRequest{Context: "default", Ciphertext: frame.Ciphertext})
	d.stop()
	if records := auditText(t, d.dir); !strings.Contains(records, `"cause":"refresh-reuse"`) || !strings.Contains(records, `"cause":"refresh-revoked"`) {
		t.Error("the audit log does not tell the reuse of a refresh token")
	}
}

// TestInterruptedInitialSetup kills the daemon at an arbitrary point during initial setup and checks that the next
// start completes the setup.
func TestInterruptedInitialSetup(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	d, _ := launch(t, "dev", "--dir", dir, "--listen", "127.0.0.1:0")
	waitFor(t, "the first run to begin", func() bool {
		_, err := os.Stat(filepath.Join(dir, "raft"))
		return err == nil
	})
	d.kill()
	d = dev(t, dir)
	d.as("app.token").encrypt("default", "x")
	d.stop()
	verifyAudit(t, dir)
}

package systemtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestSeal seals a node whose PIN is in a file, and checks that it stays sealed across a restart until an operator
// unseals it.
func TestSeal(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newFreshHost(t)
	d, lines := f.serve("unprovisioned")
	record := f.init()
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	unseal := func(args ...string) (string, int) {
		return f.run("", append([]string{"unseal", "--setup", d.dir + "/setup.json"}, args...)...)
	}
	if out, code := unseal(); code != 0 || !strings.Contains(out, "not sealed") {
		t.Errorf("unseal of an open node ended with %d:\n%s", code, out)
	}
	if out, code := f.run("", "seal", "--yes"); code != 0 || !strings.Contains(out, "sealed") {
		t.Fatalf("seal ended with %d:\n%s", code, out)
	}
	f.awaitState(d, lines, "sealed")
	if out, code := f.run("", "init", "--file", f.answers, "--setup", d.dir+"/setup.json"); code != 4 || !strings.Contains(out, "unseal") {
		t.Errorf("init of a sealed node ended with %d:\n%s", code, out)
	}
	d.kill()

	d, lines = f.serve("sealed")
	if out, _ := run(t, "doctor", "--config", f.config); !strings.Contains(out, "cryptoserve unseal") {
		t.Errorf("doctor does not say what to do:\n%s", out)
	}
	wrong := filepath.Join(f.dir, "wrong.pin")
	f.write(wrong, "12345678")
	if out, code := unseal("--pin-file", wrong); code != 3 || !strings.Contains(out, "rejected the PIN") {
		t.Errorf("a wrong PIN ended with %d:\n%s", code, out)
	}
	if out, code := unseal(); code != 0 || !strings.Contains(out, "is operational") {
		t.Fatalf("unseal ended with %d:\n%s", code, out)
	}
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	d.stop()

	// Without the PIN file, the node waits for the PIN at every start.
	pin := filepath.Join(d.dir, "token.pin")
	raw, err := os.ReadFile(f.config)
	if err != nil {
		t.Fatal(err)
	}
	f.write(f.config, string(raw)+"hsm: {pin_file: \"\"}\n")
	d, lines = f.serve("sealed")
	if out, code := unseal("--pin-file", pin); code != 0 {
		t.Fatalf("unseal with the PIN ended with %d:\n%s", code, out)
	}
	f.awaitState(d, lines, "ready")
	d.stop()

	// The PIN can be passed as a systemd credential.
	t.Setenv("CREDENTIALS_DIRECTORY", f.dir)
	text, err := os.ReadFile(pin)
	if err != nil {
		t.Fatal(err)
	}
	f.write(filepath.Join(f.dir, "token.pin"), string(text))
	d, _ = f.serve("ready")
	d.stop()
	verifyAudit(t, d.dir)
	for _, want := range []string{`"node.seal"`, `"node.unseal"`} {
		if !strings.Contains(auditText(t, d.dir), want) {
			t.Errorf("the audit log has no %s", want)
		}
	}
}

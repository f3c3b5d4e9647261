package systemtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestChangePIN changes the PIN of a node's PKCS#11 token and simulates a power failure between each pair of steps.
func TestChangePIN(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newFreshHost(t)
	d, lines := f.serve("unprovisioned")
	record := f.init()
	f.awaitState(d, lines, "ready")
	file, next, journal := d.dir+"/token.pin", filepath.Join(f.dir, "next"), d.dir+"/pin-change.json"
	change := func() (string, int) { return run(t, "hsm", "change-pin", "--config", f.config, next) }
	holds := func(pin string) {
		t.Helper()
		text, err := os.ReadFile(file)
		if err != nil || strings.TrimSpace(string(text)) != pin {
			t.Errorf("the file does not hold the right PIN, %v", err)
		}
		for _, left := range []string{file + ".new", journal} {
			if _, err := os.Stat(left); !os.IsNotExist(err) {
				t.Errorf("%s is left: %v", left, err)
			}
		}
	}
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	first := strings.TrimSpace(string(raw))

	f.write(next, "first-new-pin")
	if out, code := change(); code != 1 || !strings.Contains(out, "another cryptoserved process") {
		t.Errorf("with the node running it ended with %d:\n%s", code, out)
	}
	d.stop()
	f.write(next, "1")
	if out, code := change(); code != 1 || !strings.Contains(out, "rejected the new PIN") {
		t.Errorf("a PIN of one character ended with %d:\n%s", code, out)
	}
	holds(first)
	f.write(next, "first-new-pin")
	for range 2 {
		if out, code := change(); code != 0 {
			t.Fatalf("it ended with %d:\n%s", code, out)
		}
		holds("first-new-pin")
	}

	// Interrupted after the HSM accepted the new PIN: the node starts without operator action.
	f.write(file+".new", "first-new-pin")
	f.write(file, first)
	f.write(journal, `{"file": "`+file+`"}`)
	d, _ = f.serve("ready")
	holds("first-new-pin")
	f.requireSignIn(&record, 0)
	d.stop()

	// Interrupted before the HSM accepted the new PIN: the operator repeats the command.
	f.write(next, "second-new-pin")
	f.write(file+".new", "second-new-pin")
	f.write(journal, `{"file": "`+file+`"}`)
	if out, code := change(); code != 0 {
		t.Fatalf("the second time it ended with %d:\n%s", code, out)
	}
	holds("second-new-pin")

	// Interrupted again while trying the first PIN, which may have been wrong: the other PIN is tried.
	f.write(file+".new", "third-new-pin")
	f.write(journal, `{"file": "`+file+`", "tried": ["`+file+`.new"]}`)
	d, _ = f.serve("ready")
	holds("second-new-pin")
	d.stop()

	// Both PINs may have been tried, so neither is tried again.
	f.write(file+".new", "third-new-pin")
	f.write(journal, `{"file": "`+file+`", "tried": ["`+file+`.new", "`+file+`"]}`)
	if out, code := change(); code != 3 || !strings.Contains(out, "vendor's tool") {
		t.Errorf("it ended with %d:\n%s", code, out)
	}
	if !strings.Contains(auditText(t, d.dir), `"node.pin"`) {
		t.Error("the audit log does not tell of the changes")
	}
}

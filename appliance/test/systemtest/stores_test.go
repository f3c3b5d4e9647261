package systemtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/appliance/config"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// storeHelpers counts the daemon's key store helper processes.
func storeHelpers(t *testing.T, d *daemon) (n int) {
	t.Helper()
	paths, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		// A read fails if the process has exited.
		command, _ := os.ReadFile(path + "/cmdline")
		status, _ := os.ReadFile(path + "/status")
		if bytes.Contains(command, []byte("serve-store")) &&
			bytes.Contains(status, fmt.Appendf(nil, "\nPPid:\t%d\n", d.cmd.Process.Pid)) {
			n++
		}
	}
	return n
}

// TestNodeWithStores checks that sealing a node ends its login to a store, and that a store without its files prevents
// neither a start nor a reload.
func TestNodeWithStores(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newFreshHost(t)
	pki := foreignToken{t, hsmtest.SoftHSM(t)}.store("pki", hsmtest.PIN, "default")
	broken := pki
	broken.Name, broken.PINFile = "broken", filepath.Join(f.dir, "missing.pin")
	d, lines := f.serve("unprovisioned")
	record := f.init()
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	d.stop()
	c, err := config.Load(f.config)
	if err == nil {
		c.HSM.Stores = []config.StoreConfig{pki, broken}
		err = c.Write(f.config)
	}
	if err != nil {
		t.Fatal(err)
	}

	d, lines = f.serve("ready")
	awaitLogins := func(n int) {
		t.Helper()
		waitFor(t, "a login to the store", func() bool {
			return strings.Count(d.stderr.String(), "key store is available") == n
		})
		if got := storeHelpers(t, d); got != 1 {
			t.Fatalf("the node has %d store helpers, want 1", got)
		}
	}
	awaitLogins(1)
	if err := d.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	reloadFailed := func() bool { return strings.Contains(d.stderr.String(), "failed to reload") }
	waitFor(t, "a reload", func() bool {
		return reloadFailed() || strings.Contains(d.stderr.String(), "configuration reloaded")
	})
	if reloadFailed() {
		t.Error("a store's missing PIN file failed the reload")
	}

	if out, code := f.run("", "seal", "--yes"); code != 0 {
		t.Fatalf("seal ended with %d:\n%s", code, out)
	}
	f.awaitState(d, lines, "sealed")
	if got := storeHelpers(t, d); got != 0 {
		t.Errorf("the sealed node has %d store helpers", got)
	}
	if out, code := f.run("", "unseal", "--setup", d.dir+"/setup.json"); code != 0 {
		t.Fatalf("unseal ended with %d:\n%s", code, out)
	}
	f.awaitState(d, lines, "ready")
	awaitLogins(2)
	d.stop()
}

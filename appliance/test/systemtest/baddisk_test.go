package systemtest

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestFirstRunOnABadDisk runs initial setup on a disk that is full, is read-only, or has a directory owned by another
// user. Each error must state the fix, and the same command must succeed afterward.
func TestFirstRunOnABadDisk(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	testenv.Require(t, errors.Join(testenv.CanMount(), testenv.CanSwitchUser()))
	f := newFreshHost(t)
	mountSmall(t, f.dir, 300<<20)
	data := filepath.Join(f.dir, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	for dir := f.dir; dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o711); err != nil { // #nosec G302 -- to be passed through
			t.Fatal(err)
		}
	}
	for _, path := range []string{data, f.config} {
		if err := os.Chown(path, nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	d, lines := launchAs(t, &syscall.Credential{Uid: nobody, Gid: nobody}, "serve", "--config", f.config)
	d.dir = data
	f.awaitState(d, lines, "unprovisioned")
	refused := func(says string) {
		t.Helper()
		out, code := f.run("", "init", "--file", f.answers, "--setup", data+"/setup.json")
		if code == 0 || !strings.Contains(out, says) || !strings.Contains(out, "rerun the command") {
			t.Errorf("it does not say %q and ended with %d:\n%s", says, code, out)
		}
	}

	free := fillDisk(t, f.dir)
	refused("free up space")
	free()

	if err := unix.Mount(data, data, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("", data, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, ""); err != nil {
		t.Error(err)
	}
	refused("mount the disk")
	if err := unix.Unmount(data, 0); err != nil {
		t.Fatal(err)
	}

	audit := filepath.Join(data, "audit")
	if err := os.RemoveAll(audit); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(audit, 0o700); err != nil {
		t.Fatal(err)
	}
	refused("that the service account owns")
	if err := os.Remove(audit); err != nil {
		t.Fatal(err)
	}

	record := f.init()
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	out, _ := run(t, "doctor", "--config", f.config)
	if told := slices.ContainsFunc(record.Notes, func(n wire.AnswerNote) bool { return n.Answer == "clock" }); told == strings.Contains(out, "clock: synchronized") {
		t.Errorf("the first run told of a wrong clock: %v; the doctor says\n%s", told, out)
	}
	d.stop()
}

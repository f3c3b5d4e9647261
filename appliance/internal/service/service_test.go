package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func packagedUnit(t *testing.T, dropIn string) *Unit {
	t.Helper()
	text, err := os.ReadFile("../../../tools/package/files/cryptoserve.service")
	if err != nil {
		t.Fatal(err)
	}
	return parseUnit(string(text) + dropIn)
}

func writeFile(t *testing.T, path string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCommandGetsSandboxButNoSupervision(t *testing.T) {
	u := packagedUnit(t, `
# /etc/systemd/system/cryptoserve.service.d/site.conf
[Unit]
After=remote-fs.target
[Service]
ReadWritePaths = /mnt/a\
; a comment
  /mnt/b
Environment=VENDOR=%d/vendor.cfg SHARE=5%%
ExecStartPre=/bin/false
`)
	args := u.arguments("c.service", "/usr/bin/cryptoserved", &Command{Args: []string{"restore", "/b/$HOME"}})
	for _, want := range []string{
		"User=cryptoserve", "LoadCredential=token.pin:cryptoserve.token.pin", "StateDirectory=cryptoserve",
		"ProtectSystem=strict", "CapabilityBoundingSet=", "ReadWritePaths=/mnt/a /mnt/b",
		"Environment=VENDOR=/run/credentials/cryptoserve.service/vendor.cfg SHARE=5%",
	} {
		if !slices.Contains(args, "--property="+want) {
			t.Errorf("%s is missing from %q", want, args)
		}
	}
	all := strings.Join(args, " ")
	for _, unwanted := range []string{"ExecStart", "Restart", "Watchdog", "notify", "SuccessExitStatus", "After=", "WantedBy"} {
		if strings.Contains(all, unwanted) {
			t.Errorf("%s is in %q", unwanted, args)
		}
	}
	if !strings.HasSuffix(all, " -- /usr/bin/cryptoserved restore /b/$$HOME") {
		t.Errorf("wrong command in %q", args)
	}
}

// A single allowed system call would become the whole allow list.
func TestDisabledSystemCallFilterStaysDisabled(t *testing.T) {
	u := packagedUnit(t, "[Service]\nSystemCallFilter=\n")
	if got := (&Unit{u.properties("c.service")}).last("SystemCallFilter"); got != "" {
		t.Errorf("the filter is %q", got)
	}
}

func TestManagesOnlyTheServicesNode(t *testing.T) {
	dir := t.TempDir()
	own, other := writeFile(t, filepath.Join(dir, "own.yaml")), writeFile(t, filepath.Join(dir, "other.yaml"))
	u := packagedUnit(t, "[Service]\nStateDirectory=cryptoserve-test\nExecStart=\nExecStart=/bin/d serve --config="+own)
	for _, c := range []struct {
		file, dataDir string
		want          bool
	}{{own, dir, true}, {other, "/var/lib/cryptoserve-test/", true}, {other, dir, false}} {
		if got := u.Manages(c.file, c.dataDir); got != c.want {
			t.Errorf("Manages(%+v): got %t, want %t", c, got, c.want)
		}
	}
	writeFile(t, filepath.Join(dir, "node.json"))
	if got, want := u.Manages(own, dir), os.Geteuid() != 0; got != want {
		t.Errorf("a node that user %d created: got %t", os.Geteuid(), got)
	}
}

func TestFiles(t *testing.T) {
	home := realTempDir(t)
	f := &Files{parent: t.TempDir(), dataDir: realTempDir(t), uid: os.Geteuid()}
	t.Chdir(home)
	original, backup := writeFile(t, filepath.Join(home, "credential")), writeFile(t, filepath.Join(f.dataDir, "backup"))
	if got, err := f.Add(t.Context(), backup); got != backup || err != nil {
		t.Errorf("%s, which the service account controls, became %q: %v", backup, got, err)
	}
	for _, path := range []string{"missing", home} {
		if _, err := f.Add(t.Context(), path); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("Add(%s): got %v, want an error that names the path", path, err)
		}
	}
	copied, err := f.Add(t.Context(), "credential")
	if err = errors.Join(err, f.Grant()); err != nil {
		t.Fatal(err)
	}
	if content, err := os.ReadFile(copied); string(content) != "content" || copied == original {
		t.Errorf("%s holds %q: %v", copied, content, err)
	}
	t.Setenv(copiesVariable, f.dir)
	var message strings.Builder
	if _, err := fmt.Fprint(OriginalPaths(&message), copied+": ok"); err != nil || message.String() != original+": ok" {
		t.Errorf("got the message %q: %v", message.String(), err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(copied); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy was not deleted: %v", err)
	}
}

// realTempDir returns a private directory whose path has no symbolic links.
func realTempDir(t *testing.T) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err = errors.Join(err, os.Chmod(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestFilesFollowOnlyProtectedLinks(t *testing.T) {
	home, share := realTempDir(t), realTempDir(t)
	secret := writeFile(t, home+"/secret")
	if err := errors.Join(os.Chmod(share, 0o777), os.Symlink(secret, share+"/file"), os.Symlink(home, share+"/dir"),
		os.Symlink(share+"/file", home+"/chain"), os.Symlink("secret", home+"/own")); err != nil {
		t.Fatal(err)
	}
	f := &Files{parent: t.TempDir(), dataDir: t.TempDir()}
	for path, copies := range map[string]bool{
		share + "/file": false, share + "/dir/secret": false, home + "/chain": false,
		writeFile(t, share+"/backup"): true, home + "/own": protected(home),
	} {
		if got, err := f.Add(t.Context(), path); err != nil || (got != path) != copies {
			t.Errorf("%s became %q: %v", path, got, err)
		}
	}
	if err := readInto(io.Discard, share+"/dir/secret"); err == nil {
		t.Error("a link that was planted after the check was followed")
	}
}

func TestCopyOfPipeCanBeInterrupted(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = w.Close(), r.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		_, _ = w.Write(make([]byte, 2<<20)) // exceeds the pipe's buffer, so it returns only after the copy has begun
		cancel()
	}()
	f := &Files{parent: t.TempDir(), dataDir: t.TempDir()}
	if _, err := f.Add(ctx, fmt.Sprint("/proc/self/fd/", r.Fd())); !errors.Is(err, context.Canceled) {
		t.Errorf("Add: got %v, want context.Canceled", err)
	}
}

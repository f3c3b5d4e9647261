package service

import (
	"errors"
	"fmt"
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
			t.Errorf("%+v: got %t", c, got)
		}
	}
	writeFile(t, filepath.Join(dir, "node.json"))
	if got, want := u.Manages(own, dir), os.Geteuid() != 0; got != want {
		t.Errorf("a node that user %d created: got %t", os.Geteuid(), got)
	}
}

func TestFiles(t *testing.T) {
	home := t.TempDir()
	f := &Files{parent: t.TempDir(), dataDir: t.TempDir(), uid: os.Geteuid()}
	t.Chdir(home)
	original, link := writeFile(t, filepath.Join(home, "credential")), filepath.Join(home, "link")
	if err := os.Symlink(original, link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{link, writeFile(t, filepath.Join(f.dataDir, "backup"))} {
		if got, err := f.Add(path); got != path || err != nil {
			t.Errorf("%s, which the service account controls, became %q: %v", path, got, err)
		}
	}
	for _, path := range []string{"missing", home} {
		if _, err := f.Add(path); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: got %v", path, err)
		}
	}
	copied, err := f.Add("credential")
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

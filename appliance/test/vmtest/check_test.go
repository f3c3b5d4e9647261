//go:build e2e

package vmtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const scripts = "../../../tools/package/vm"

func TestBuildRejectsLeftovers(t *testing.T) {
	if out, err := checkTree(t, "etc/machine-id", ""); err != nil {
		t.Fatalf("a clean tree was rejected: %v\n%s", err, out)
	}
	for _, tt := range []struct{ path, text, want string }{
		{"etc/shadow", "root:$y$hash:", "password"},
		{"etc/shadow", "root::", "password"},
		{"etc/ssl/private/a.key", "-----BEGIN EC PRIVATE KEY-----", "private key"},
		{"etc/ssh/ssh_host_ed25519_key", "x", "secret"},
		{"var/lib/systemd/random-seed", "x", "secret"},
		{"var/lib/cryptoserve/setup.json", "x", "secret"},
		{"etc/machine-id", "x", "machine ID"},
		{"usr/sbin/hv_fcopy_uio_daemon", "x", "file copy"},
		{"var/log/dpkg.log", "x", "log"},
		{"etc/hostname", "builder", "build host"},
		{"etc/resolv.conf", "x", "build host"},
		{"etc/apt/apt.conf.d/99", `Acquire::http::Proxy "x";`, "build host"},
		{"etc/apt/sources.list.d/mirror.list", "x", "build host"},
		{"etc/ssl/certs/ca-certificates.crt", "public\nprivate\n", "build host"},
	} {
		if out, err := checkTree(t, tt.path, tt.text); err == nil || !strings.Contains(out, tt.want) {
			t.Errorf("%s: got %v and %q, want a failure that mentions %q", tt.path, err, out, tt.want)
		}
	}
}

// checkTree runs check.sh on a minimal tree with one changed file.
func checkTree(t *testing.T, path, text string) (string, error) {
	tree := t.TempDir()
	if err := os.CopyFS(tree, os.DirFS(scripts+"/files")); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"etc/shadow": "root:*:", "etc/apt/apt.conf": "", "root/empty": "", "srv/empty": "", "var/empty": "",
		"etc/ssl/certs/ca-certificates.crt": "public\n", "usr/share/ca-certificates/mozilla/a.crt": "public\n",
	}
	files[path] = text
	for name, text := range files {
		name = filepath.Join(tree, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command(scripts+"/check.sh", tree).CombinedOutput()
	return string(out), err
}

package host

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/engine/sensitive"
)

func TestReadPIN(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pin")
	for text, want := range map[string]string{"12 34": "12 34", "1234\n": "1234", "1234\r\n": "1234", "\ufeff1234\n\n": "1234", "\xff\xfe1\x002\x00\r\x00\n\x00": "12"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		pin, err := ReadPIN(path)
		if err != nil || string(pin.Reveal()) != want {
			t.Errorf("a file with %q gives a PIN of %d bytes, %v", text, pin.Len(), err)
		}
	}
	if err := os.WriteFile(path, []byte("1234 \n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadPIN(path); err == nil || !strings.Contains(err.Error(), "line 1, byte 5: ") {
		t.Errorf("a space at the end: %v", err)
	}
}

// TestCredentials checks that the configuration check accepts systemd credential files, whose mode systemd sets, even
// when it runs outside the service.
func TestCredentials(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", "")
	for path, want := range map[string]bool{
		"/run/credentials/cryptoserve.service/siem.token": true, "/run/credentials/../token": false, "/etc/cryptoserve/token": false,
	} {
		if isCredential(path) != want {
			t.Errorf("%s is a credential: %v", path, !want)
		}
	}
}

func TestPlaceholderIsNoCredential(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("CREDENTIALS_DIRECTORY", dir)
	path := filepath.Join(dir, "token.pin")

	for value, want := range map[string]string{"\n": "", "1": path, "1234\n": path, "": path} {
		if err := os.WriteFile(path, []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := Credential("token.pin"); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}

// TestManagedSecret checks the permission policy and rotation for a secret behind a symbolic link, as Kubernetes
// mounts it.
func TestManagedSecret(t *testing.T) {
	link := filepath.Join(t.TempDir(), "secret")
	current, want := RotatingSecret(link, "test", sensitive.New([]byte("initial"))), "initial"
	for _, c := range []struct {
		mode   os.FileMode
		usable bool
	}{{0o644, false}, {0o440, true}, {0o660, false}, {0o640, true}, {0o604, false}, {0o400, true}} {
		target, value := filepath.Join(t.TempDir(), "target"), c.mode.String()
		if err := errors.Join(os.WriteFile(target, []byte(value), 0o600), os.Chmod(target, c.mode), os.RemoveAll(link),
			os.Symlink(target, link)); err != nil {
			t.Fatal(err)
		}
		if c.usable {
			want = value
		}
		if _, err := ReadSecret(link, "test"); (err == nil) != c.usable || current() != want {
			t.Errorf("mode %v: %v; the secret in use is from mode %s", c.mode, err, current())
		}
	}
}

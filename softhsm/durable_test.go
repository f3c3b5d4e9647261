package softhsm

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// tokenOf creates a store with one fake token in SoftHSM2's file layout.
func tokenOf(t *testing.T) (s *Store, object string) {
	t.Helper()
	s, err := Create(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(s.Tokens(), "01234567-89ab-cdef-0123-456789abcdef")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	object = filepath.Join(dir, tokenObject)
	for path, text := range map[string]string{object: "token", filepath.Join(dir, "key.object"): "key"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s, object
}

// TestInterruptedLoginIsRepaired simulates a power failure during login, which leaves the token file empty. Open must
// restore the file.
func TestInterruptedLoginIsRepaired(t *testing.T) {
	s, object := tokenOf(t)
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(object, 0); err != nil {
		t.Fatal(err)
	}
	if err := s.Sync(); err != nil { // must not back up the empty file
		t.Fatal(err)
	}
	again, err := Open(s.Dir())
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(object)
	if err != nil || !bytes.Equal(raw, []byte("token")) {
		t.Fatalf("the file holds %q, %v", raw, err)
	}
	if m := again.Restored(); len(m) != 1 || m[0] != object {
		t.Errorf("mended %q", m)
	}
}

func TestIntactFilesAreNotRestored(t *testing.T) {
	s, object := tokenOf(t)
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(object, []byte("newer"), 0o600); err != nil {
		t.Fatal(err)
	}
	again, err := Open(s.Dir())
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(object)
	if err != nil || string(raw) != "newer" || len(again.Restored()) != 0 {
		t.Fatalf("the file holds %q, mended %q, %v", raw, again.Restored(), err)
	}
	if err := again.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(object, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(s.Dir()); err != nil {
		t.Fatal(err)
	}
	if raw, err := os.ReadFile(object); err != nil || string(raw) != "newer" {
		t.Fatalf("the copy is not the newest: %q, %v", raw, err)
	}
}

func TestSyncReportsMissingTokens(t *testing.T) {
	s, _ := tokenOf(t)
	if err := os.RemoveAll(s.Tokens()); err != nil {
		t.Fatal(err)
	}
	if err := s.Sync(); err == nil {
		t.Fatal("a store without tokens was synced")
	}
}

// TestCopyFails checks that Sync returns ErrCopy only if the tokens were synced but the backup copies could not be
// written.
func TestCopyFails(t *testing.T) {
	s, _ := tokenOf(t)
	if err := os.WriteFile(filepath.Join(s.Dir(), copiesName), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Sync(); !errors.Is(err, ErrCopy) {
		t.Errorf("Sync: got %v, want ErrCopy", err)
	}
	if err := os.RemoveAll(s.Tokens()); err != nil {
		t.Fatal(err)
	}
	if err := s.Sync(); err == nil || errors.Is(err, ErrCopy) {
		t.Errorf("without the tokens: %v", err)
	}
}

// TestSharedTokens checks the lookup of the token directory that SoftHSM2 uses when no Store is configured.
func TestSharedTokens(t *testing.T) {
	home, tokens := t.TempDir(), t.TempDir()
	conf := filepath.Join(home, ".config", "softhsm2", "softhsm2.conf")
	if err := os.MkdirAll(filepath.Dir(conf), 0o700); err != nil {
		t.Fatal(err)
	}
	text := "# directories.tokendir = /nowhere\nobjectstore.backend = file\n directories.tokendir = " + tokens + "/ # ours\n"
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", home)
	t.Setenv(ConfEnv, "")
	if got := sharedTokens(); got != tokens+"/" {
		t.Errorf("of the user: %q", got)
	}
	if err := SyncShared(); err != nil {
		t.Error(err)
	}
	if err := os.Remove(tokens); err != nil {
		t.Fatal(err)
	}
	if err := SyncShared(); err == nil {
		t.Error("a folder that is gone was synced")
	}
	t.Setenv(ConfEnv, filepath.Join(home, "none"))
	if got := sharedTokens(); got != "" {
		t.Errorf("of a configuration that is not there: %q", got)
	}
	for path, want := range map[string]bool{"/usr/lib/softhsm/libsofthsm2.so": true, "/opt/vendor/libcryptoki.so": false} {
		if IsModule(path) != want {
			t.Errorf("%s is SoftHSM2: %v", path, !want)
		}
	}
}

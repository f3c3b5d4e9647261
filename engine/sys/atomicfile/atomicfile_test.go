package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReplace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "pin")
	for _, text := range []string{"the first, which is longer", "second", ""} {
		if err := Replace(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("read %q, %v; want %q", got, err, text)
		}
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, want 0600", info.Mode())
	}
	assertOnlyEntry(t, dir, "pin")
}

// TestFailureLeavesNothing puts a directory in the way, which no file can replace.
func TestFailureLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "pin", "kept"), 0o700); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "pin")
	first, second := Replace(path, []byte("1234")), Replace(path, []byte("1234"))
	if first == nil || !strings.Contains(first.Error(), path+": ") || second.Error() != first.Error() {
		t.Errorf("the errors are %v and %v: a folder cannot be replaced, and both times for the same reason", first, second)
	}
	if err := Replace(filepath.Join(dir, "none", "pin"), nil); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a folder: %v", err)
	}
	assertOnlyEntry(t, dir, "pin")
	assertOnlyEntry(t, filepath.Join(dir, "pin"), "kept")
}

func assertOnlyEntry(t *testing.T, dir, want string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 || entries[0].Name() != want {
		t.Errorf("%s has %v, %v; want %s alone", dir, entries, err, want)
	}
}

func TestCreateNeverOverwrites(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := Create(path, []byte("first")); err != nil {
		t.Fatal(err)
	}
	if err := Create(path, []byte("second")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want %v", err, fs.ErrExist)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "first" {
		t.Errorf("the file holds %q: %v", got, err)
	}
}

//go:build unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func assertFile(t *testing.T, path, content string, mode fs.FileMode) {
	t.Helper()
	got, gotMode := string(must(os.ReadFile(path))), must(os.Stat(path)).Mode().Perm()
	if got != content || gotMode != mode {
		t.Errorf("%s holds %q with mode %04o, want %q with mode %04o", path, got, gotMode, content, mode)
	}
}

// stage starts a file with the given content.
func stage(t *testing.T, path, content string, opts Options) *File {
	t.Helper()
	f := must(New(path, opts))
	t.Cleanup(f.Discard)
	must(f.Write([]byte(content)))
	return f
}

func TestContentAppearsOnlyOnCommit(t *testing.T) {
	for _, name := range []string{"default", "unnamed", "fixed temporary path", "no sync"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "file")
			opts := Options{Unnamed: name == "unnamed", NoSync: name == "no sync"}
			if name == "fixed temporary path" {
				opts.TempPath = path + ".new"
				must(0, os.WriteFile(opts.TempPath, []byte("left by a killed process"), 0o600))
			}
			must(0, Write(path, []byte("first"), opts))

			stage(t, path, "discarded", opts).Discard()
			assertOnlyEntry(t, dir, "file")

			f := stage(t, path, "second", opts)
			assertFile(t, path, "first", 0o600)
			must(0, f.Commit())
			f.Discard()
			assertFile(t, path, "second", 0o600)

			opts.Exclusive = true
			if err := Write(path, []byte("third"), opts); !errors.Is(err, fs.ErrExist) {
				t.Errorf("exclusive write: got %v, want %v", err, fs.ErrExist)
			}
			assertFile(t, path, "second", 0o600)
			assertOnlyEntry(t, dir, "file")
		})
	}
}

func TestUnnamedFileHasNoDirectoryEntry(t *testing.T) {
	dir := t.TempDir()
	want := 1
	if probe, err := createUnnamed(dir); err == nil {
		want = 0
		probe.Close()
	}
	f := stage(t, filepath.Join(dir, "placeholder"), "content", Options{Unnamed: true})
	if entries := must(os.ReadDir(dir)); len(entries) != want {
		t.Errorf("the directory holds %v, want %d entries", entries, want)
	}
	f.SetName("final")
	must(0, f.Commit())
	assertOnlyEntry(t, dir, "final")
}

func TestModeIsInheritedOnlyOnRequest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(0, Write(path, []byte("first"), Options{Inherit: true}))
	assertFile(t, path, "first", 0o600)
	must(0, os.Chmod(path, 0o640))
	must(0, Write(path, []byte("second"), Options{Inherit: true}))
	assertFile(t, path, "second", 0o640)
	must(0, Replace(path, []byte("third")))
	assertFile(t, path, "third", 0o600)
}

func TestOverwriteKeepsTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(0, Replace(path, []byte("the old content is longer")))
	before := must(os.Stat(path))
	must(0, stage(t, path, "new", Options{}).overwrite())
	assertFile(t, path, "new", 0o600)
	if !os.SameFile(before, must(os.Stat(path))) {
		t.Error("the file was replaced")
	}
}

func TestRootConfinesTheFile(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	root := must(os.OpenRoot(dir))
	defer root.Close()
	must(0, Write("file", []byte("inside"), Options{Root: root}))
	assertFile(t, filepath.Join(dir, "file"), "inside", 0o600)

	must(0, os.Symlink(outside, filepath.Join(dir, "link")))
	for _, opts := range []Options{{Root: root}, {Root: root, Unnamed: true}} {
		if err := Write("link/file", nil, opts); err == nil || len(must(os.ReadDir(outside))) > 0 {
			t.Errorf("%+v: the write left the root: %v", opts, err)
		}
	}
}

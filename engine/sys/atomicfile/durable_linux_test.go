package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// interceptSyncs makes every fsync return result, and returns the names of the files that were synced.
func interceptSyncs(t *testing.T, result error) *[]string {
	var names []string
	original := fsync
	t.Cleanup(func() { fsync = original })

	fsync = func(f syncer) error {
		names = append(names, filepath.Base(f.(*os.File).Name()))
		return result
	}
	return &names
}

func TestChangesAreSynced(t *testing.T) {
	for name, test := range map[string]struct {
		change func(file *os.File) error
		synced []string
	}{
		"new directories":    {func(*os.File) error { return MkdirAll("dir/a/b/", 0o700) }, []string{"a", "dir"}},
		"existing directory": {func(*os.File) error { return MkdirAll("dir", 0o700) }, nil},
		"removal":            {func(f *os.File) error { return Remove(f.Name()) }, []string{"dir"}},
		"empty file":         {func(*os.File) error { return Empty("dir/marker") }, []string{"marker", "dir"}},
		"written in place":   {Close, []string{"file", "dir"}},
		"redirected output":  {func(f *os.File) error { return SyncOutput(f) }, []string{"file", "dir"}},
	} {
		t.Run(name, func(t *testing.T) {
			synced := interceptSyncs(t, nil)
			err := test.change(fileInNewDir(t))
			if err != nil || !slices.Equal(*synced, test.synced) {
				t.Errorf("synced %q, %v; want %q", *synced, err, test.synced)
			}

			interceptSyncs(t, syscall.EIO)
			err = test.change(fileInNewDir(t))
			if test.synced != nil && !errors.Is(err, syscall.EIO) {
				t.Errorf("on a failing disk: got %v, want EIO", err)
			}
		})
	}
}

func TestUnsupportedSyncIsTolerated(t *testing.T) {
	for _, result := range []error{syscall.EINVAL, syscall.ENOTSUP, syscall.EBADF} {
		interceptSyncs(t, result)
		file := fileInNewDir(t)
		if err := errors.Join(MkdirAll("dir/a", 0o700), SyncOutput(file), Remove(file.Name())); err != nil {
			t.Errorf("got %v, want success", err)
		}
	}
}

func TestPipesAreNotSynced(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer writer.Close()

	interceptSyncs(t, syscall.EIO)
	if err := errors.Join(SyncOutput(writer), SyncOutput(io.Discard)); err != nil {
		t.Errorf("got %v, want no attempt to sync", err)
	}
}

// fileInNewDir changes to a new directory, and creates dir/file there.
func fileInNewDir(t *testing.T) *os.File {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("dir", 0o700); err != nil {
		t.Fatal(err)
	}

	file, err := os.Create("dir/file")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

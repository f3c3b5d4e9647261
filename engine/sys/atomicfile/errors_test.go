//go:build unix

package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

type failingSync syscall.Errno

func (f failingSync) Sync() error {
	return &fs.PathError{Op: "sync", Path: "/mnt", Err: syscall.Errno(f)}
}

func TestDirectorySyncIgnoresOnlyMissingSupport(t *testing.T) {
	for errno, ignored := range map[syscall.Errno]bool{
		syscall.EINVAL: true, syscall.ENOTSUP: true, syscall.ENOSYS: true, syscall.EBADF: true,
		syscall.EIO: false, syscall.ENOSPC: false, syscall.EROFS: false, syscall.ESTALE: false,
	} {
		if err := SyncOpenDir(failingSync(errno)); (err == nil) != ignored {
			t.Errorf("%v: got %v, want ignored = %v", errno, err, ignored)
		}
	}
	if err := SyncDir("/proc"); err != nil && !errors.Is(err, fs.ErrNotExist) { // procfs returns EINVAL
		t.Errorf("got %v, want nil or ErrNotExist", err)
	}
}

func TestExplainNamesTheReadOnlyDirectory(t *testing.T) {
	dir := t.TempDir()
	file, missing := filepath.Join(dir, "file"), filepath.Join(dir, "audit")
	for _, c := range []struct {
		err  error
		want string
	}{
		{&fs.PathError{Op: "open", Path: file, Err: syscall.EROFS}, dir},
		{&fs.PathError{Op: "access", Path: dir, Err: syscall.EROFS}, dir},
		{&fs.PathError{Op: "mkdir", Path: missing, Err: syscall.EROFS}, missing},
		{&os.LinkError{Op: "rename", Old: file + ".new", New: file, Err: syscall.EROFS}, dir},
	} {
		err := Explain(fmt.Errorf("outer: %w", Explain(fmt.Errorf("inner: %w", c.err))))
		if !errors.Is(err, syscall.EROFS) || strings.Count(err.Error(), "'ReadWritePaths="+c.want+"'") != 1 {
			t.Errorf("want one hint for %s: %v", c.want, err)
		}
	}
	if err := Explain(syscall.EIO); err.Error() != syscall.EIO.Error() || Explain(nil) != nil {
		t.Errorf("another error was changed: %v", err)
	}
}

package service

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"cryptoserve/engine/sys/atomicfile"
)

// maxLinks is the number of symbolic links that Linux follows in one path.
const maxLinks = 40

// errUntrustedLink means that another user could have pointed a path at one of root's secrets.
var errUntrustedLink = errors.New("the path contains a symbolic link that another user controls")

// resolve returns an absolute path without its symbolic links. It follows only the links that no other user can change.
func resolve(path string) (string, error) {
	resolved, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(resolved, rest[0])
		rest = rest[1:]
		info, err := os.Lstat(next)
		if err != nil {
			return "", err
		}
		if info.Mode()&fs.ModeSymlink == 0 {
			resolved = next
			continue
		}
		if !protected(next) {
			return "", errUntrustedLink
		}
		if links++; links > maxLinks {
			return "", syscall.ELOOP
		}
		target, err := os.Readlink(next)
		if err != nil {
			return "", err
		}
		if rest = append(strings.Split(target, "/"), rest...); filepath.IsAbs(target) {
			resolved = "/"
		}
	}
	return resolved, nil
}

// protected reports whether only root and the caller can replace path or a directory above it.
func protected(path string) bool {
	if parent := filepath.Dir(path); parent != path && !protected(parent) {
		return false
	}
	info, err := os.Lstat(path)
	if err != nil {
		return false
	}
	uid, _, ok := atomicfile.Owner(info)
	shared := info.IsDir() && info.Mode()&0o022 != 0 && info.Mode()&fs.ModeSticky == 0
	return ok && (uid == 0 || uid == os.Geteuid()) && !shared
}

// checkOpened verifies that f is the file at a resolved path, in which a link may have been planted meanwhile.
func checkOpened(f *os.File, resolved string) error {
	actual, err := os.Readlink("/proc/self/fd/" + strconv.FormatUint(uint64(f.Fd()), 10))
	if err == nil && actual != resolved {
		return fmt.Errorf("%s changed while it was being opened", resolved)
	}
	return err
}

// isDescriptor reports whether a clean path names an open file of this process, such as a shell's pipe.
func isDescriptor(path string) bool {
	dir := filepath.Dir(path)
	return path == "/dev/stdin" || dir == "/dev/fd" || dir == "/proc/self/fd"
}

package appliance

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/secret"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/userfile"
)

// ownerOf returns the id of the user who owns a file, 0 if it is not known.
func ownerOf(path string) int {
	if info, err := os.Stat(path); err == nil {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			return int(stat.Uid)
		}
	}
	return 0
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// holds reports whether there is something at a path other than an empty folder, such as a disk that was just mounted.
func holds(path string) (bool, error) {
	entries, err := os.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case errors.Is(err, syscall.ENOTDIR):
		return true, nil
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != lostAndFound }), err
}

// lostAndFound is in the root of most file systems. It belongs to root, and does not count as content.
const lostAndFound = "lost+found"

// removeCreated removes a file or directory whose content the node created. A directory that is a mount point or a
// symbolic link is emptied instead, except for lost+found.
func removeCreated(path string) error {
	entries, err := os.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, syscall.ENOTDIR):
		return os.Remove(path)
	case err != nil:
		return err
	}
	for _, e := range entries {
		if e.Name() == lostAndFound {
			continue
		}
		if err := os.RemoveAll(filepath.Join(path, e.Name())); err != nil {
			return err
		}
	}
	_ = unix.Rmdir(path) // fails for a mount point or a link, which then stays
	return nil
}

// fileBytes bounds what people write for a node: configuration, certificates, PINs.
const fileBytes = 4 << 20

// readText reads a file of text, as parse returns it.
func readText(path string, parse func([]byte) ([]byte, error)) ([]byte, error) {
	raw, err := userfile.Read(context.Background(), path, fileBytes)
	if err == nil {
		raw, err = parse(raw)
	}
	if wrong := (*userfile.Error)(nil); errors.As(err, &wrong) {
		return nil, fmt.Errorf("%w: %s", err, wrong.Next)
	}
	return raw, err
}

// readCertificates reads a file of certificates in PEM.
func readCertificates(path string) (*x509.CertPool, error) {
	text, err := readText(path, func(raw []byte) ([]byte, error) { return userfile.PEM(raw), nil })
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", path, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, errors.New(path + " holds no certificate in PEM")
	}
	return pool, nil
}

// readPIN reads a PIN from a file that nobody but its owner may read.
func readPIN(path string) (secret.Bytes, error) { return readSecret(path, "PIN") }

// readSecret reads a line from a file that nobody but its owner may read. A doubtful one is refused: a token counts wrong PINs. What names it in errors.
func readSecret(path, what string) (secret.Bytes, error) {
	info, err := os.Stat(path)
	if err != nil {
		return secret.Bytes{}, fmt.Errorf("the %s file cannot be read: %w", what, err)
	}
	others := fs.FileMode(0o077)
	if isCredential(path) {
		others = 0o007 // systemd gives the user of the service a right that shows in the bits of the group
	}
	if info.Mode().Perm()&others != 0 {
		return secret.Bytes{}, fmt.Errorf("the %s file %s is open to others (mode %04o): run chmod 600 on it", what, path, info.Mode().Perm())
	}
	line, err := readText(path, userfile.PIN)
	if err != nil {
		return secret.Bytes{}, fmt.Errorf("the %s file %s was not used: %w", what, path, err)
	}
	return secret.New(line), nil
}

// isCredential reports whether systemd gives a file to a service: to this process, or to the node whose configuration somebody checks.
func isCredential(path string) bool {
	return filepath.Dir(path) == os.Getenv("CREDENTIALS_DIRECTORY") || strings.HasPrefix(filepath.Clean(path), "/run/credentials/")
}

// lockDir makes this process the only one that works in a data directory, until the file is closed.
func lockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("the data directory cannot be locked: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("another cryptoserved works in %s: stop it first, or give this one a data directory of its own", dir)
		}
		return nil, fmt.Errorf("the data directory cannot be locked: %w", err)
	}
	return f, nil
}

// advised adds to an error of the system what a person can do about it.
func advised(err error, dir string) error {
	var next string
	switch {
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		next = "free space on the disk of " + dir
	case errors.Is(err, unix.EROFS):
		return fmt.Errorf("%w, then run the same command again", atomicfile.Explain(err))
	case errors.Is(err, fs.ErrPermission):
		next = fmt.Sprintf("give %s, and all that is in it, to the user that runs the node: chown -R %d:%d %s", dir, os.Geteuid(), os.Getegid(), dir)
	case errors.Is(err, unix.EADDRINUSE):
		next = "stop the program that uses the port, or choose another one"
	case errors.Is(err, unix.EADDRNOTAVAIL):
		next = "choose an address that this machine has"
	default:
		return err
	}
	return fmt.Errorf("%w; %s, then run the same command again", err, next)
}

// Package credentials reads and writes the files in which the CLI and the Go SDK keep sessions and tokens:
//
//	~/.cryptoserve/                  or $CRYPTOSERVE_HOME
//	    credentials.json             the Session of the last login
//	    apps/APP-ID.json             the tokens of an App
//	    apps/NAME_ENVIRONMENT.json   the same for the SDK of upstream CryptoServe
//	    apps/register.lock           held while an application is registered
//
// A file is replaced atomically. A process that updates one holds an flock on FILE.lock, after resolving symbolic links.
//
// The previous release, the Python SDK and upstream CryptoServe share these files, so the formats, the names and the
// lock protocol must not change. Applications should use package sdk or client.TokenFile rather than this package.
package credentials

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/filelock"
)

// HomeVariable is the environment variable that overrides the credential directory.
const HomeVariable = "CRYPTOSERVE_HOME"

// Store is the credential directory. The zero Store has no directory and holds nothing; callers must not write to it.
type Store struct{ Dir string }

// Locate returns the credential store. Its directory is the first argument, the value of $CRYPTOSERVE_HOME, or
// userHome/.cryptoserve if that is empty. If both arguments are empty, Locate returns the zero Store.
func Locate(override, userHome string) Store {
	if override != "" || userHome == "" {
		return Store{override}
	}
	return Store{filepath.Join(userHome, ".cryptoserve")}
}

// SessionPath returns the path of the session file.
func (s Store) SessionPath() string { return filepath.Join(s.Dir, "credentials.json") }

// AppsDir returns the directory of the applications' token files.
func (s Store) AppsDir() string { return filepath.Join(s.Dir, "apps") }

// Files returns the paths of the session file and all token files. The session file may not exist.
func (s Store) Files() []string {
	if s.Dir == "" {
		return nil
	}
	paths := []string{s.SessionPath()}
	entries, _ := os.ReadDir(s.AppsDir()) // the directory may not exist
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".json" {
			paths = append(paths, filepath.Join(s.AppsDir(), entry.Name()))
		}
	}
	return paths
}

// LoadSession loads the session file using the given read function, such as ReadFile. It returns nil if the file does
// not exist, a *ModeError for unsafe permissions and a *FormatError for invalid content. The session may be incomplete;
// see Session.Complete.
func (s Store) LoadSession(read func(path string) ([]byte, error)) (*Session, error) {
	path := s.SessionPath()
	info, err := os.Stat(path)
	switch {
	case s.Dir == "" || errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case accessibleToOthers(info):
		return nil, &ModeError{path, info.Mode().Perm()}
	}
	var file struct {
		Session
		User any `json:"user"` // informational, and other writers may use another type
	}
	if err := load(path, read, &file); err != nil {
		return nil, err
	}
	file.Session.User, _ = file.User.(string)
	file.applyUpstreamLogin()
	return &file.Session, nil
}

// UpdateLearned replaces Session.Learned, unless another login has replaced the session with the given token.
func (s Store) UpdateLearned(token, learned string) error {
	path, err := filepath.EvalSymlinks(s.SessionPath())
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	doc, err := LoadDocument(path)
	if err != nil || doc.text("token") != token {
		return err
	}
	doc.setText("learned", learned)
	return save(path, doc, info)
}

// RemoveSession deletes the session file, if there is one.
func (s Store) RemoveSession() error {
	if err := atomicfile.Remove(s.SessionPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// FindApp returns the path of the most recently modified token file (apps/APP-ID.json) for which match returns true, or
// "" if there is none.
func (s Store) FindApp(match func(*App) bool) (found string) {
	var newest time.Time
	for _, path := range s.Files() {
		info, err := os.Stat(path)
		if !strings.HasPrefix(filepath.Base(path), "app_") || err != nil || !info.ModTime().After(newest) {
			continue
		}
		if app, err := LoadApp(path); err == nil && match(app) {
			newest, found = info.ModTime(), path
		}
	}
	return found
}

// LockRegistration creates AppsDir and waits until no other process is registering an application.
func (s Store) LockRegistration(ctx context.Context) (*filelock.Lock, error) {
	if err := atomicfile.MkdirAll(s.AppsDir(), 0o700); err != nil {
		return nil, err
	}
	return filelock.Wait(ctx, filepath.Join(s.AppsDir(), "register.lock"))
}

// SameCluster reports whether a and b have a node in common. Each is a base URL or a comma-separated list of the nodes
// of one cluster. Callers use it to send a saved token only to the cluster that issued the token.
func SameCluster(a, b string) bool {
	named := origins(b)
	return slices.ContainsFunc(origins(a), func(origin string) bool { return slices.Contains(named, origin) })
}

// origins returns the scheme and host of each URL in a comma-separated list.
func origins(servers string) (list []string) {
	for server := range strings.SplitSeq(servers, ",") {
		if u, err := url.Parse(strings.TrimSpace(server)); err == nil && u.Host != "" {
			list = append(list, u.Scheme+"://"+strings.ToLower(u.Host))
		}
	}
	return list
}

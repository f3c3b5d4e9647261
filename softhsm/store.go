package softhsm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cryptoserve/engine/sys/atomicfile"
)

// ConfEnv is the environment variable that names the SoftHSM2 configuration file.
const ConfEnv = "SOFTHSM2_CONF"

const (
	confName   = "softhsm2.conf"
	tokensName = "tokens"
)

// Store is a private SoftHSM2 installation, consisting of DIR/softhsm2.conf and DIR/tokens/. Both are accessible only
// to their owner, because anyone with the token files and the PIN can read the keys. A Store is safe for concurrent use.
type Store struct {
	dir      string // absolute
	restored []string
}

// Create creates an empty store at dir. The directory may exist but must not contain a store.
func Create(dir string) (*Store, error) {
	s, err := newStore(dir)
	if err != nil {
		return nil, err
	}
	if err := atomicfile.MkdirAll(s.dir, 0o700); err != nil {
		return nil, fmt.Errorf("create SoftHSM2 store: %w", err)
	}
	if err := os.Mkdir(s.Tokens(), 0o700); err != nil {
		return nil, fmt.Errorf("create SoftHSM2 store: %w", err)
	}
	conf := "directories.tokendir = " + s.Tokens() + "\n" +
		"objectstore.backend = file\n" +
		"log.level = ERROR\n" +
		"slots.removable = false\n"
	f, err := os.OpenFile(s.Conf(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create SoftHSM2 store: %w", err)
	}
	_, werr := f.WriteString(conf)
	if err := errors.Join(werr, atomicfile.Close(f)); err != nil {
		return nil, fmt.Errorf("create SoftHSM2 store: %w", err)
	}
	return s, nil
}

// Open opens the store at dir. If the directory was moved, Open updates the absolute path in the configuration. It also
// restores files that a power failure left empty (see Sync). If there is no store, the error wraps fs.ErrNotExist.
func Open(dir string) (*Store, error) {
	s, err := newStore(dir)
	if err != nil {
		return nil, err
	}
	conf, err := os.ReadFile(s.Conf())
	if err != nil {
		return nil, fmt.Errorf("open SoftHSM2 store: %w", err)
	}
	if info, err := os.Stat(s.Tokens()); err != nil {
		return nil, fmt.Errorf("open SoftHSM2 store: %w", err)
	} else if !info.IsDir() {
		return nil, fmt.Errorf("open SoftHSM2 store: %s: %w", s.Tokens(), fs.ErrNotExist)
	}
	if moved, ok := withTokenDir(string(conf), s.Tokens()); ok {
		if err := replace(s.Conf(), []byte(moved)); err != nil {
			return nil, fmt.Errorf("open SoftHSM2 store: %w", err)
		}
	}
	if s.restored, err = s.restoreEmptyFiles(); err != nil {
		return nil, fmt.Errorf("open SoftHSM2 store: %w", err)
	}
	return s, nil
}

// Env is like [Store.Env] for the store at dir. Unlike Open, it does not modify any file, so it is safe to call while
// the store's tokens are in use.
func Env(dir string) ([]string, error) {
	s, err := newStore(dir)
	if err != nil {
		return nil, err
	}
	return s.Env(), nil
}

// HasObjects reports whether any token in the store at dir holds an object, such as a key.
func HasObjects(dir string) (bool, error) {
	found, err := fs.Glob(os.DirFS(dir), tokensName+"/*/*.object")
	return slices.ContainsFunc(found, func(name string) bool { return filepath.Base(name) != tokenObject }), err
}

// Remove deletes the store at dir. The directory itself and any other files in it stay.
func Remove(dir string) error {
	for _, name := range []string{confName, tokensName, copiesName} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("remove SoftHSM2 store: %w", err)
		}
	}
	return nil
}

// Restored returns the files that Open restored from backups.
func (s *Store) Restored() []string { return s.restored }

// withTokenDir sets the token directory in conf. It returns the new configuration and reports whether anything changed.
func withTokenDir(conf, tokens string) (string, bool) {
	lines := strings.Split(conf, "\n")
	for i, line := range lines {
		if key, _, ok := strings.Cut(line, "="); ok && strings.TrimSpace(key) == "directories.tokendir" {
			lines[i] = "directories.tokendir = " + tokens
		}
	}
	out := strings.Join(lines, "\n")
	return out, out != conf
}

func newStore(dir string) (*Store, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("SoftHSM2 store: %w", err)
	}
	if strings.ContainsAny(abs, "\n\r#") {
		// The SoftHSM2 configuration is line-based, treats # as a comment and has no quoting.
		return nil, fmt.Errorf("SoftHSM2 store: path %q must not contain a line break or #", abs)
	}
	return &Store{dir: abs}, nil
}

// Dir returns the store's directory as an absolute path.
func (s *Store) Dir() string { return s.dir }

// Conf returns the path of the configuration file.
func (s *Store) Conf() string { return filepath.Join(s.dir, confName) }

// Tokens returns the token directory, which has one subdirectory per PKCS#11 token.
func (s *Store) Tokens() string { return filepath.Join(s.dir, tokensName) }

// Env returns the environment variables, as KEY=value, that select this store in a child process.
func (s *Store) Env() []string { return []string{ConfEnv + "=" + s.Conf()} }

// HasToken reports whether the store has a token with the given label. SoftHSM2 stores the label in plaintext, padded
// with spaces to the 32 bytes of CK_TOKEN_INFO.label and preceded by that length.
func (s *Store) HasToken(label string) bool {
	found := false
	_ = s.eachToken(func(object, _ string) error { // an unreadable token counts as absent
		raw, _ := os.ReadFile(object) // #nosec G304 -- a file of the store
		found = found || strings.Contains(string(raw), fmt.Sprintf("\x00\x20%-32s", label))
		return nil
	})
	return found
}

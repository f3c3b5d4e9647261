package devnode

import (
	"os"
	"path/filepath"
	"strings"
)

const (
	temporaryPrefix = "cryptoserve-dev-"
	// inheritedVariable passes the temporary directory to the next process image.
	inheritedVariable = "CRYPTOSERVE_DEV_INHERITED_DIR"
)

// TemporaryDir is the directory of a node that was started without one.
type TemporaryDir string

// NewTemporaryDir creates a directory, or returns the one that the process kept when it re-executed itself.
func NewTemporaryDir() (TemporaryDir, error) {
	inherited := os.Getenv(inheritedVariable)
	if strings.HasPrefix(filepath.Base(inherited), temporaryPrefix) {
		return TemporaryDir(inherited), os.Unsetenv(inheritedVariable)
	}

	dir, err := os.MkdirTemp("", temporaryPrefix)
	return TemporaryDir(dir), err
}

// Keep passes the directory on. Call it instead of Remove if the process is about to re-execute itself.
func (d TemporaryDir) Keep() error { return os.Setenv(inheritedVariable, string(d)) }

// Remove deletes the directory with the node's keys.
func (d TemporaryDir) Remove() error { return os.RemoveAll(string(d)) }

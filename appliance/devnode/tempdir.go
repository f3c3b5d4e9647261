package devnode

import (
	"os"
	"strconv"
	"strings"
)

// inheritedVariable passes the temporary directory to the next process image, after ownerPrefix.
const inheritedVariable = "CRYPTOSERVE_DEV_INHERITED_DIR"

// ownerPrefix names this process, so that no other one deletes the directory.
func ownerPrefix() string { return strconv.Itoa(os.Getpid()) + ":" }

// TemporaryDir is the directory of a node that was started without one.
type TemporaryDir string

// NewTemporaryDir creates a directory, or returns the one that the process kept when it re-executed itself.
func NewTemporaryDir() (TemporaryDir, error) {
	if inherited, ours := strings.CutPrefix(os.Getenv(inheritedVariable), ownerPrefix()); ours {
		return TemporaryDir(inherited), os.Unsetenv(inheritedVariable)
	}

	dir, err := os.MkdirTemp("", "cryptoserve-dev-")
	return TemporaryDir(dir), err
}

// Keep passes the directory on. Call it instead of Remove if the process is about to re-execute itself.
func (d TemporaryDir) Keep() error { return os.Setenv(inheritedVariable, ownerPrefix()+string(d)) }

// Remove deletes the directory with the node's keys.
func (d TemporaryDir) Remove() error { return os.RemoveAll(string(d)) }

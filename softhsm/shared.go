package softhsm

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// systemConfigs are where distributions have SoftHSM2 look for its configuration, after the places of the user.
var systemConfigs = []string{
	"/etc/softhsm/softhsm2.conf", // Debian, Ubuntu
	"/etc/softhsm2.conf",         // Fedora, RHEL, Arch, Alpine
}

// IsModule reports whether a PKCS#11 library is SoftHSM2, by its name.
func IsModule(path string) bool {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return strings.HasPrefix(filepath.Base(path), "libsofthsm2.")
}

// SyncShared is Sync for the tokens that are in no Store, but in the folder that the configuration of SoftHSM2 names and other programs
// may use too. It keeps no copies, and leaves out what this user cannot read: it is of others.
func SyncShared() error {
	tokens := sharedTokens()
	if tokens == "" { // a SoftHSM2 that was built to look elsewhere
		syscall.Sync()
		return nil
	}
	if err := syncTree(tokens, fs.ErrPermission); err != nil {
		return fmt.Errorf("sync the shared tokens of SoftHSM2: %w", err)
	}
	return nil
}

// sharedTokens returns the folder of the tokens as SoftHSM2 finds it, empty if it is not known.
func sharedTokens() string {
	places := []string{os.Getenv(ConfEnv)}
	if places[0] == "" {
		places = systemConfigs
		if home, err := os.UserHomeDir(); err == nil {
			places = append([]string{filepath.Join(home, ".config/softhsm2/softhsm2.conf")}, places...)
		}
	}
	for _, place := range places {
		if raw, err := os.ReadFile(place); err == nil {
			return tokenDir(string(raw))
		}
	}
	return ""
}

// tokenDir returns the value of directories.tokendir; the last one counts.
func tokenDir(conf string) (dir string) {
	for line := range strings.Lines(conf) {
		line, _, _ = strings.Cut(line, "#")
		if key, value, ok := strings.Cut(line, "="); ok && strings.TrimSpace(key) == "directories.tokendir" {
			dir = strings.TrimSpace(value)
		}
	}
	return dir
}

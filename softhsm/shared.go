package softhsm

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// systemConfigs lists the system-wide configuration files, which SoftHSM2 reads if the user has none.
var systemConfigs = []string{
	"/etc/softhsm/softhsm2.conf", // Debian, Ubuntu
	"/etc/softhsm2.conf",         // Fedora, RHEL, Arch, Alpine
}

// IsModule reports whether the file name of a PKCS#11 library identifies it as SoftHSM2.
func IsModule(path string) bool {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return strings.HasPrefix(filepath.Base(path), "libsofthsm2.")
}

// SyncShared is like [Store.Sync] for the token directory in the user's or system's SoftHSM2 configuration, which other
// applications may share. It makes no backups and skips files that the current user cannot read.
func SyncShared() error {
	tokens := sharedTokens()
	if tokens == "" { // no configuration found, so sync all file systems
		syscall.Sync()
		return nil
	}
	if err := syncTree(tokens, fs.ErrPermission); err != nil {
		return fmt.Errorf("sync shared SoftHSM2 token directory: %w", err)
	}
	return nil
}

// sharedTokens returns the token directory that SoftHSM2 uses, or "" if it is unknown.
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

// tokenDir returns the last value of directories.tokendir in conf.
func tokenDir(conf string) (dir string) {
	for line := range strings.Lines(conf) {
		line, _, _ = strings.Cut(line, "#")
		if key, value, ok := strings.Cut(line, "="); ok && strings.TrimSpace(key) == "directories.tokendir" {
			dir = strings.TrimSpace(value)
		}
	}
	return dir
}

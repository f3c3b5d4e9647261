package host

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestRemoveCreatedKeepsMountPoint uses a link and lost+found in place of a mount, which would need root.
func TestRemoveCreatedKeepsMountPoint(t *testing.T) {
	volume, link := t.TempDir(), filepath.Join(t.TempDir(), "token")
	found := filepath.Join(volume, lostAndFound, "#12")
	if err := errors.Join(os.MkdirAll(found, 0o700), os.MkdirAll(filepath.Join(volume, "tokens", "1"), 0o700),
		os.Symlink(volume, link)); err != nil {
		t.Fatal(err)
	}
	if err := RemoveCreated(link); err != nil {
		t.Fatal(err)
	}
	if used, err := HasContent(link); used || err != nil {
		t.Errorf("the volume is not empty: %v", err)
	}
	if _, err := os.Stat(filepath.Join(link, lostAndFound, "#12")); err != nil {
		t.Error(err)
	}
}

// A fix for a missing directory must not name its ancestor: 'chown -R' or ReadWritePaths= on / would wreck the host.
func TestUnwritableDirectoryFixNamesTheDirectory(t *testing.T) {
	for cause, fix := range map[syscall.Errno]string{
		syscall.EACCES: "create /audit/node ", syscall.EROFS: "ReadWritePaths=/audit/node'",
	} {
		err := unwritableError("/audit/node", "/", cause)
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), fix) || strings.Contains(err.Error(), "chown") {
			t.Errorf("%v, want %q", err, fix)
		}
	}
	if err := CheckWritable(filepath.Join(t.TempDir(), "new", "audit")); err != nil {
		t.Error(err)
	}
	if err := CheckWritable(filepath.Join(os.DevNull, "audit")); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("below a file: %v", err)
	}
}

func TestOwnershipAdviceSparesOtherNodes(t *testing.T) {
	other := os.Geteuid() + 1
	advice := ownershipAdvice("/mnt/backups", other)
	shared, _, _ := strings.Cut(advice, "otherwise")
	if !strings.Contains(shared, "usermod --uid $(stat -Lc %u /mnt/backups) ") || strings.Contains(shared, "chown") {
		t.Errorf("another account's directory: %s", advice)
	}
	for _, owner := range []int{0, os.Geteuid()} {
		advice := ownershipAdvice("/mnt/backups", owner)
		if !strings.Contains(advice, "chown") || strings.Contains(advice, "usermod") {
			t.Errorf("owner %d: %s", owner, advice)
		}
	}
}

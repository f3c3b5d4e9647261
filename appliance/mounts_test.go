package appliance

import (
	"errors"
	"os"
	"path/filepath"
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
	if err := removeCreated(link); err != nil {
		t.Fatal(err)
	}
	if used, err := holds(link); used || err != nil {
		t.Errorf("the volume is not empty: %v", err)
	}
	if _, err := os.Stat(filepath.Join(link, lostAndFound, "#12")); err != nil {
		t.Error(err)
	}
}

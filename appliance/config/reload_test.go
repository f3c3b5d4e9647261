package config

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// TestReloadAfterSetup covers init and join: only a file that is loaded after setup records who owns the node.
func TestReloadAfterSetup(t *testing.T) {
	running, next := Default(), Default()
	next.HSM.owner = 999
	if changed := running.RestartRequired(&next); len(changed) > 0 {
		t.Errorf("the owner counts as a change of %v", changed)
	}
	next.HSM.Sessions = 3
	if changed := running.RestartRequired(&next); !slices.Equal(changed, []string{"hsm"}) {
		t.Errorf("got %v, want hsm", changed)
	}
}

func TestSetupLengthensOnlyTheDefaultGracePeriod(t *testing.T) {
	for setting, want := range map[string]time.Duration{"": InitialGrace, "hsm: {grace: 0s}": 0, "hsm: {grace: 1m}": time.Minute} {
		path := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(path, []byte("version: 1\ndata_dir: /d\n"+setting), 0o600); err != nil {
			t.Fatal(err)
		}

		c, _, err := (&Config{file: path, DataDir: "/d"}).MergeSettings(nil)
		if err != nil || c.HSM.GracePeriod() != want {
			t.Errorf("%q: got %v, %v, want %v", setting, c.HSM.GracePeriod(), err, want)
		}
	}
}

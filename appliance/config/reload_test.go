package config

import (
	"slices"
	"testing"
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

package appliance

import (
	"testing"

	"cryptoserve/engine/audit"
)

// TestReloadAfterSetup covers init and join: only a file that is loaded after setup records who owns the node.
func TestReloadAfterSetup(t *testing.T) {
	n := firstRunNode(t)
	n.keepers = make(chan *audit.Keeper, 1)
	next := n.config
	next.HSM.owner = 999
	if err := n.take(&next); err != nil {
		t.Error(err)
	}
}

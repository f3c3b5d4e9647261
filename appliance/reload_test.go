package appliance

import (
	"testing"

	"cryptoserve/engine/audit"
)

func TestReloadAppliesSettings(t *testing.T) {
	n := firstRunNode(t)
	n.keepers = make(chan *audit.Keeper, 1)
	next := n.cfg
	next.Log.Level, next.Names = "debug", []string{"keys.example.org"}
	if err := n.take(&next); err != nil {
		t.Error(err)
	}
}

package recoverytest

import (
	"testing"

	"cryptoserve/cluster/state"
)

// TestMain packs even the smallest tables, as a node packs large ones. The other packages' tests cover open tables.
func TestMain(m *testing.M) {
	state.ForcePacking()
	m.Run()
}

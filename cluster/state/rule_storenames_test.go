package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
)

func TestStoreNamesNeverOverlap(t *testing.T) {
	for _, version := range []uint32{4, 5} {
		txn := worldAtProtocol(t, version).Txn(true)
		for _, step := range []struct {
			name   string
			v4, v5 fault.Kind
		}{
			{"a/b", fault.Malformed, 0},
			{"a/bc", fault.Malformed, 0},
			{"a/b/c", fault.Malformed, fault.Conflict},
			{"a-b", 0, 0},
			{"a", 0, fault.Conflict},
		} {
			c, want := statetest.NewSecretStore("ten-a", "id-"+step.name), step.v5
			if c.Store.Name = step.name; version == 4 {
				want = step.v4
			}
			if out := createSecretStore(txn, c); out.Refused != want {
				t.Errorf("version %d, %s: got %v, want %v", version, step.name, out.Refused, want)
			}
		}
		txn.Abort()
	}
}

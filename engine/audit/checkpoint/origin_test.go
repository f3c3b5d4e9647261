package checkpoint

import "testing"

func TestParseOrigin(t *testing.T) {
	for _, first := range []uint64{1, 2, 18, 1<<62 - 1} {
		cluster, node, got, err := ParseOrigin(OriginFrom("bank", "node-1", first))
		if err != nil || cluster != "bank" || node != "node-1" || got != first {
			t.Errorf("of %d: %q, %q, %d, %v", first, cluster, node, got, err)
		}
	}
	for _, name := range []string{
		"", "bank/node-1", "cryptoserve/bank", "cryptoserve/bank/node-1/", "cryptoserve/bank/node-1/0", "cryptoserve/bank/node-1/1",
		"cryptoserve/bank/node-1/018", "cryptoserve/bank/node-1/+18", "cryptoserve/bank/node-1/18/19", "cryptoserve/bank/node-1/witness",
		"cryptoserve/bank/node-1/99999999999999999999",
	} {
		if _, _, first, err := ParseOrigin(name); err == nil {
			t.Errorf("%q was read, with the first record %d", name, first)
		}
	}
}

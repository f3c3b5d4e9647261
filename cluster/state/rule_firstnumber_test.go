package state

import (
	"math"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
)

// creationsAfter returns commands that create a context, a named key and a secret after some reserved numbers.
func creationsAfter(reserved uint32) []command.Command {
	context := statetest.NewContext("ten-a", "quince", statetest.KeyID("quince", 71))
	context.Context.Reserved = reserved
	context.Context.Versions = reserved + 1
	context.Version.Number = reserved + 1

	key := statetest.NewKey("ten-a", "orchard", "medlar", statetest.KeyID("orchard", 72))
	key.NamedKey.Reserved = reserved
	key.NamedKey.Versions = reserved + 1
	key.Version.Number = reserved + 1

	secret := statetest.NewSecret("ten-a", "sloe", 1)
	secret.Version.Number = reserved + 1
	return []command.Command{context, key, secret}
}

func TestFirstVersionMayFollowReservedNumbers(t *testing.T) {
	cases := map[string]struct {
		protocol, reserved uint32
		accepted           bool
	}{
		"nothing reserved":        {9, 0, true},
		"smallest block":          {9, minReserved, true},
		"above the version limit": {9, maxReserved, true},
		"less than a block":       {9, 1, false},
		"no room to rotate":       {9, math.MaxInt32, false},
		"before version 9":        {8, minReserved, false},
	}

	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			db := atVersion(world(t), c.protocol)

			for _, cmd := range creationsAfter(c.reserved) {
				out := applyAll(t, db, cmd)[0]
				if (out.Refused == 0) != c.accepted {
					t.Errorf("%T: got %+v, want accepted = %t", cmd, out, c.accepted)
				}
			}
		})
	}
}

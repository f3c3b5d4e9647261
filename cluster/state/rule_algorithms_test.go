package state

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestShortAESKeysNeedVersion6(t *testing.T) {
	old, db := hsmWorld(t, 5), hsmWorld(t, 6)
	change := command.ChangeContext{Context: *NewView(db, 0).Tenant("ten-a").Context("hsm")}
	change.Context.Revision++
	change.Context.Allowed = []algs.Name{algs.AES192CTR}
	create := statetest.Changed(statetest.NewContext("ten-a", "c", statetest.KeyID("c", 1)), func(c *command.CreateContext) {
		c.Context.Algorithm, c.Version.Algorithm = algs.AES128CBC, algs.AES128CBC
	})
	for _, c := range []command.Command{change, create} {
		requireRefused(t, old, c, fault.Malformed)
		mustApply(t, db, c)
	}
}

func TestNarrowedPolicyListsTheCommonAlgorithms(t *testing.T) {
	c := entity.Context{Algorithm: algs.AES128GCM, Modes: []string{"cbc", "ctr"}}
	c.NarrowAlgorithmPolicy(&entity.Context{Modes: []string{"cbc"}})

	want := []algs.Name{algs.AES128CBC, algs.AES192CBC, algs.AES256CBC}
	if !slices.Equal(c.Allowed, want) {
		t.Errorf("got %v, want %v", c.Allowed, want)
	}
}

func TestLongSHA3MACsNeedVersion7(t *testing.T) {
	for name, bits := range map[algs.Name]uint16{algs.HMACSHA3_384: 384, algs.HMACSHA3_512: 512} {
		c := statetest.NewKey("ten-a", "hsm", "sha3", statetest.KeyID("hsm", 101))
		c.NamedKey.Algorithm, c.NamedKey.Purpose = name, keys.PurposeMAC
		c.Version.Algorithm, c.Version.Bits, c.Version.Public = name, bits, nil

		requireRefused(t, hsmWorld(t, 6), c, fault.Malformed)
		mustApply(t, hsmWorld(t, 7), c)
	}
}

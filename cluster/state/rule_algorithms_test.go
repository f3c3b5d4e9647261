package state

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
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

func TestNarrowedPolicyListsOnlyAlgorithmsOfTheProtocolVersion(t *testing.T) {
	for version, want := range map[uint32][]algs.Name{
		5: {algs.AES256CBC}, 6: {algs.AES128CBC, algs.AES192CBC, algs.AES256CBC},
	} {
		c := entity.Context{Algorithm: algs.AES128GCM, Modes: []string{"cbc", "ctr"}}
		c.NarrowAlgorithmPolicy(&entity.Context{Modes: []string{"cbc"}}, &entity.Cluster{CommandVersion: version})
		if !slices.Equal(c.Allowed, want) {
			t.Errorf("version %d: got %v, want %v", version, c.Allowed, want)
		}
	}
}

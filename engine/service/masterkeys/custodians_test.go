package masterkeys_test

import (
	"context"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/tools/dev/testenv"
)

// deriveOnly simulates an HSM that cannot wrap keys.
type deriveOnly struct{ nodes.KeyExporter }

func (deriveOnly) TransferKeys(context.Context, []byte, algs.Name) (entity.KeyTransfer, error) {
	return entity.KeyTransfer{}, fault.New(fault.AlgorithmDisallowed, "hsm.TransferKeys", "keys cannot go from token to token")
}

// Keys are wrapped for the latest ceremony, and only the appliance can request this. If the HSM cannot wrap keys, the
// error explains what to do.
func TestSetCustodians(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	defer testbed.ExpectValues(t, "cluster.custodians")
	defer testbed.ExpectValues(t, "cluster.create")
	c := testbed.NewClusterFixture(t)
	first, _ := enginetest.Ceremony(t)
	second := *first
	second.ID = "00000002"
	for _, in := range []*entity.Custodians{first, &second} {
		if _, err := c.Engine.MasterKeys.SetCustodians(t.Context(), c.Appliance(""), in); err != nil {
			t.Fatal(err)
		}
		if got := c.Store.View().Custodians(); got == nil || got.ID != in.ID || string(got.Wrapped(1).Check.Master) != string(testbed.SharedHSM.MasterKCV()) {
			t.Errorf("got %+v, want custodians %v with the HSM's master key check value", got, in.ID)
		}
	}
	if _, err := c.Engine.MasterKeys.SetCustodians(t.Context(), c.Operator, first); fault.Of(err) != fault.Forbidden {
		t.Errorf("by an operator: %v", err)
	}
	if _, err := c.Engine.MasterKeys.SetCustodians(t.Context(), c.Appliance(""), &entity.Custodians{ID: "1"}); fault.Of(err) != fault.Malformed {
		t.Errorf("half a ceremony: %v", err)
	}
	c.Giver.Down = true
	if _, err := c.Engine.MasterKeys.SetCustodians(t.Context(), c.Appliance(""), first); err == nil || c.Store.View().Custodians().ID != second.ID {
		t.Errorf("while the HSM is unavailable: %v", err)
	}

	w := testbed.New(t, func(cfg *engine.Config) { cfg.Nodes.Keys = deriveOnly{} })
	_, err := w.Engine.MasterKeys.SetCustodians(t.Context(), w.Appliance(""), first)
	if fault.Of(err) != fault.AlgorithmDisallowed || !strings.Contains(err.Error(), "vendor's tool") {
		t.Errorf("a derive-only token: %v", err)
	}
	if _, err := w.Store.Node.Propose(t.Context(), command.Tick{}); err != nil || w.Store.View().Custodians() != nil {
		t.Errorf("something was left: %v", err)
	}
}

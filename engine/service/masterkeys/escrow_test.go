package masterkeys_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/nodes"
)

// escrowHSM is a fakeHSM without trusted wrapping.
type escrowHSM struct {
	fakeHSM

	trials   int
	trialErr error
	// crash interrupts the next EscrowMasterKey once it has "saved" the copies or "stored" the key.
	crash string
}

func (h *escrowHSM) NeedsEscrow() bool { return true }

func (h *escrowHSM) TryEscrow(context.Context) error {
	h.trials++
	return h.trialErr
}

func (h *escrowHSM) RequestEscrow(ctx context.Context, generation uint32) (entity.MasterRequest, error) {
	return h.RequestMasterKey(ctx, generation)
}

func (h *escrowHSM) newCopy() entity.KeyTransfer {
	h.made++
	absent := make([]byte, 8)
	check := entity.KeyCheckValues{Master: fmt.Appendf(nil, "%8d", h.made), WrapPrivate: absent, WrapSecret: absent}
	return entity.KeyTransfer{Master: check.Master, Check: check}
}

func (h *escrowHSM) EscrowMasterKey(
	_ context.Context, generation uint32, to []entity.MasterRequest, save func([]entity.KeyTransfer) error,
) error {
	made, crash := h.newCopy(), h.crash
	h.crash = ""
	var copies []entity.KeyTransfer
	for range to {
		copies = append(copies, made)
	}
	if err := save(copies); err != nil {
		return err
	}
	if crash != "saved" {
		h.held[generation], h.creators[generation] = made.Check, keys.ThisCluster
	}
	if crash != "" {
		return errors.New("crash")
	}
	return nil
}

// escrowFixture is a cluster of one node with an escrowHSM and custodians.
type escrowFixture struct {
	*testbed.ClusterFixture

	device *escrowHSM
	first  entity.KeyTransfer
	facts  []nodes.NodeInfo
}

func newEscrowFixture(t *testing.T) *escrowFixture {
	f := &escrowFixture{device: &escrowHSM{}}
	f.first = f.device.newCopy()
	f.device.held, f.device.creators = map[uint32]entity.KeyCheckValues{1: f.first.Check}, map[uint32]keys.Creator{}
	f.ClusterFixture = testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Nodes.MasterKeys, cfg.Nodes.Info = f.device, func(context.Context) []nodes.NodeInfo { return f.facts }
	})
	if err := f.set(f.ceremony("00000001", entity.CustodianKeys{Generation: 1, Transfer: f.first})); err != nil {
		t.Fatal(err)
	}
	return f
}

// ceremony returns a ceremony description with authentic copies of the given keys.
func (f *escrowFixture) ceremony(id string, copies ...entity.CustodianKeys) *entity.Custodians {
	c := &entity.Custodians{
		ID: id, MadeAt: 1, Needed: 2, Shares: 2, PublicKey: []byte(id), PrivateKey: []byte{1}, Commitments: [][]byte{{1}, {2}},
	}
	c.Keys = append(c.Keys, copies...)
	for i := range c.Keys {
		k := &c.Keys[i]
		var err error
		if k.Proof, err = derive.CustodianProof(f.T.Context(), testbed.SharedHSM, k.Generation, c.ProofInput(k)...); err != nil {
			f.T.Fatal(err)
		}
	}
	return c
}

func (f *escrowFixture) set(c *entity.Custodians) error {
	_, err := f.Engine.MasterKeys.SetCustodians(f.T.Context(), f.Appliance(""), c)
	return err
}

func (f *escrowFixture) rotate() error {
	_, err := f.Engine.MasterKeys.RotateMasterKey(f.T.Context(), testbed.Forced(f.Operator), masterkeys.RotationSpec{})
	return err
}

// reconcile runs enough steps to finish a rotation, and returns the newest generation.
func (f *escrowFixture) reconcile() *entity.MasterKey {
	for range 4 {
		f.Clock.Add(int64(time.Minute)) // wait out the retry backoff
		f.Engine.MasterKeys.ReconcileMasterKeys(f.T.Context())
	}
	list := f.Store.View().MasterKeys()
	return list[len(list)-1]
}

func TestEscrowRotationSurvivesCrashes(t *testing.T) {
	f := newEscrowFixture(t)
	for _, f.device.crash = range []string{"", "saved", "stored"} {
		if err := f.rotate(); err != nil {
			t.Fatal(err)
		}
		m := f.reconcile()
		if held := f.device.held[m.Generation]; !m.Live() || !held.Equal(&m.Check) || !f.Store.View().Custodians().Has(m) {
			t.Errorf("generation %d is not active with a copy for the custodians: %s", m.Generation, f.Engine.MasterKeys.MasterKeyProblem())
		}
	}
}

func TestEscrowNeverActivatesAKeyWithoutACopy(t *testing.T) {
	f := newEscrowFixture(t)
	f.device.trialErr = fault.New(fault.AlgorithmDisallowed, "test", "no session keys")
	if err := f.rotate(); fault.Of(err) != fault.Conflict {
		t.Errorf("on an HSM that fails the trial run: %v", err)
	}
	f.device.trialErr = nil
	f.device.put(2, keys.UnknownCreator)
	if err := f.rotate(); fault.Of(err) != fault.Conflict {
		t.Errorf("with a key from the vendor utility: %v", err)
	}

	f.device.remove(2)
	if err := f.rotate(); err != nil {
		t.Fatal(err)
	}
	f.device.put(2, keys.UnknownCreator)
	if m := f.reconcile(); m.Generated() || f.Engine.MasterKeys.StalledRotation() == nil {
		t.Errorf("a key that the vendor utility created during the rotation was used: %+v", m)
	}

	// A restore can bring in a generation that the custodians do not have.
	f.Propose(command.CancelRotation{Generation: 2, At: 1})
	f.device.remove(2)
	if err := f.rotate(); err != nil {
		t.Fatal(err)
	}
	f.reconcile()
	if _, safe := f.Engine.Nodes.HSMRedundancy(t.Context()); !safe {
		t.Error("the custodians are not reported although they have every generation")
	}
	partial := f.ceremony("00000001", entity.CustodianKeys{Generation: 1, Transfer: f.first})
	f.Propose(command.SetCustodians{Custodians: *partial, Replaces: partial.ID})
	if summary, safe := f.Engine.Nodes.HSMRedundancy(t.Context()); safe {
		t.Errorf("without generation 2: %s", summary)
	}
}

func TestEscrowAcceptsOnlyCompleteAuthenticCeremonies(t *testing.T) {
	f := newEscrowFixture(t)
	if err := f.rotate(); err != nil {
		t.Fatal(err)
	}
	if err := f.set(f.ceremony("00000002", f.Store.View().Custodians().Keys...)); fault.Of(err) != fault.Conflict {
		t.Errorf("during a rotation: %v", err)
	}
	f.reconcile()
	all := f.Store.View().Custodians().Keys
	otherKey, otherCopy := f.ceremony("00000002", all...), f.ceremony("00000002", all...)
	otherKey.PublicKey, otherCopy.Keys[1].Transfer.Master = []byte("another"), []byte("another")
	rewrapped := all[1]
	rewrapped.Transfer.Master = []byte("rewrapped")
	spliced := f.ceremony("00000002", all[0], rewrapped)
	spliced.Keys[1] = all[1] // authentic, but wrapped under the previous recovery key
	for name, c := range map[string]struct {
		in   *entity.Custodians
		want fault.Kind
	}{
		"no copies":            {f.ceremony("00000002"), fault.AlgorithmDisallowed},
		"an outdated backup":   {f.ceremony("00000002", all[0]), fault.Conflict},
		"another recovery key": {otherKey, fault.Malformed},
		"a modified copy":      {otherCopy, fault.Malformed},
		"a spliced copy":       {spliced, fault.Malformed},
	} {
		if err := f.set(c.in); fault.Of(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if err := f.set(f.ceremony("00000002", all...)); err != nil || f.Store.View().Custodians().ID != "00000002" {
		t.Errorf("a valid ceremony: %v", err)
	}
}

// The generating node waits for a request from every other HSM, so a node that cannot send one must report why.
func TestEscrowReportsAnHSMThatCannotReceive(t *testing.T) {
	f := newEscrowFixture(t)
	f.AddMember(2)
	luna := &nodes.HSMState{Profile: "luna"}
	f.facts = []nodes.NodeInfo{{ID: "node_1", HSMID: "a", HSM: luna}, {ID: "node_2", HSMID: "b", HSM: luna}}
	f.device.trialErr = fault.New(fault.AlgorithmDisallowed, "test", "no session keys")
	f.Propose(command.BeginMasterKey{Generation: 2, Maker: "node_2", At: 1})
	for range 3 {
		f.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	}
	if problem := f.Engine.MasterKeys.MasterKeyProblem(); f.device.trials != 1 || problem != "" {
		t.Errorf("within the retry delay: %d trial runs, problem %q", f.device.trials, problem)
	}
	f.reconcile()
	if problem := f.Engine.MasterKeys.MasterKeyProblem(); !strings.Contains(problem, "no session keys") {
		t.Errorf("the problem does not name the cause: %q", problem)
	}
	f.device.trialErr = nil
	if h := f.reconcile().Holder("node_1"); h == nil || h.Request == nil || f.Engine.MasterKeys.MasterKeyProblem() != "" {
		t.Errorf("no request after the HSM was fixed: %s", f.Engine.MasterKeys.MasterKeyProblem())
	}
}

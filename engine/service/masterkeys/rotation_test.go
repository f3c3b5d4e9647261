package masterkeys_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/tools/dev/testenv"
)

// fakeHSM is a nodes.MasterKeyStore that holds check values only.
type fakeHSM struct {
	testbed.HSMMasterKeys

	held      map[uint32]entity.KeyCheckValues
	creators  map[uint32]keys.Creator
	inherited bool
	makeErr   error
	wrapErr   error
	pinErr    error
	asked     []uint32
	made      int
}

func (h *fakeHSM) put(generation uint32, creator keys.Creator) {
	h.made++
	kcv := fmt.Appendf(nil, "%8d", h.made)
	h.held[generation] = entity.KeyCheckValues{Master: kcv, WrapPrivate: kcv, WrapSecret: kcv}
	h.creators[generation] = creator
}

func (h *fakeHSM) remove(generation uint32) {
	delete(h.held, generation)
	delete(h.creators, generation)
}

func (h *fakeHSM) MasterKeys() map[uint32]entity.KeyCheckValues       { return maps.Clone(h.held) }
func (h *fakeHSM) FindMasterKeys(context.Context, uint32) error       { return nil }
func (h *fakeHSM) CanGenerateMasterKey(context.Context, uint32) error { return nil }
func (h *fakeHSM) CanWrapMasterKey() error                            { return h.pinErr }
func (h *fakeHSM) InheritedKeys() bool                                { return h.inherited }

func (h *fakeHSM) MasterKeyCreator(_ context.Context, generation uint32) (keys.Creator, error) {
	return h.creators[generation], nil
}

func (h *fakeHSM) GenerateMasterKey(_ context.Context, generation uint32) error {
	if h.makeErr == nil && h.creators[generation] == keys.NoObjects {
		h.put(generation, keys.ThisCluster)
	}
	return h.makeErr
}

func (h *fakeHSM) RequestMasterKey(_ context.Context, generation uint32) (entity.MasterRequest, error) {
	h.asked = append(h.asked, generation)
	return entity.MasterRequest{NodeKey: []byte{1}, JoinKey: []byte{2}, OAEP: "SHA-256", Signature: []byte{3}}, nil
}

func (h *fakeHSM) WrapMasterKey(context.Context, uint32, *entity.MasterRequest) (entity.KeyTransfer, error) {
	return entity.KeyTransfer{}, h.wrapErr
}

func (h *fakeHSM) DropMasterKey(_ context.Context, generation uint32) error {
	h.remove(generation)
	return nil
}

func (h *fakeHSM) DiscardMasterKey(_ context.Context, generation uint32) error {
	if h.creators[generation] == keys.ThisCluster {
		h.remove(generation)
	}
	return nil
}

// rotationFixture is a cluster of one node with a fakeHSM.
type rotationFixture struct {
	*testbed.ClusterFixture

	hsm   *fakeHSM
	facts []nodes.NodeInfo
}

func newRotationFixture(t *testing.T) *rotationFixture {
	r := &rotationFixture{hsm: &fakeHSM{held: map[uint32]entity.KeyCheckValues{}, creators: map[uint32]keys.Creator{}}}
	r.hsm.put(1, keys.ThisCluster)
	r.ClusterFixture = testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Nodes.MasterKeys, cfg.Nodes.Info = r.hsm, func(context.Context) []nodes.NodeInfo { return r.facts }
	})
	return r
}

func (r *rotationFixture) settle() {
	for range 4 {
		r.Clock.Add(int64(20 * time.Second))
		r.Engine.MasterKeys.ReconcileMasterKeys(r.T.Context())
	}
}

func (r *rotationFixture) begin(in masterkeys.RotationSpec) error {
	_, err := r.Engine.MasterKeys.RotateMasterKey(r.T.Context(), testbed.Forced(r.Operator), in)
	r.settle()
	return err
}

// rotate rotates the cluster's master key and requires that it yields a generation.
func (r *rotationFixture) rotate(in masterkeys.RotationSpec, want uint32) {
	r.T.Helper()
	if err := r.begin(in); err != nil || r.Store.View().Generation("") != want {
		r.T.Fatalf("generation %d is active, want %d: %v", r.Store.View().Generation(""), want, err)
	}
}

func (r *rotationFixture) retire(generation uint32, in masterkeys.RetirementSpec) error {
	r.Clock.Add(int64(11 * time.Minute))
	_, err := r.Engine.MasterKeys.RetireMasterKey(r.T.Context(), r.Operator, generation, in)
	r.settle()
	return err
}

func (r *rotationFixture) cancel() {
	r.T.Helper()
	if _, err := r.Engine.MasterKeys.CancelRotation(r.T.Context(), r.Operator); err != nil {
		r.T.Fatal(err)
	}
	if s := r.Engine.MasterKeys.StalledRotation(); s != nil {
		r.T.Errorf("after the cancellation: %+v", s)
	}
	r.settle()
}

func (r *rotationFixture) stalls(texts ...string) {
	r.T.Helper()
	r.Engine.MasterKeys.WatchRotation(r.T.Context())
	s := r.Engine.MasterKeys.StalledRotation()
	for _, text := range texts {
		if s == nil || s.Code != "master-key-rotation-stalled" || !strings.Contains(s.Detail, text) {
			r.T.Fatalf("status does not name %q: %+v", text, s)
		}
	}
}

func (r *rotationFixture) must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func TestStalledRotationIsReportedAndCanceled(t *testing.T) {
	t.Parallel()
	r := newRotationFixture(t)
	_, err := r.Engine.MasterKeys.CancelRotation(t.Context(), r.Operator)
	testbed.WantError(t, err, fault.Conflict, "no master key rotation")

	r.hsm.makeErr = fault.New(fault.HSMUnavailable, "test", "CKR_DEVICE_MEMORY")
	r.must(r.begin(masterkeys.RotationSpec{}))
	r.stalls("host-1", "CKR_DEVICE_MEMORY")
	r.cancel()
	r.hsm.makeErr = nil
	r.rotate(masterkeys.RotationSpec{}, 2) // no key existed, so the number is free again

	r.AddMember(2)
	r.must(r.begin(masterkeys.RotationSpec{}))
	r.stalls("host-2", "unreachable")
	r.facts = []nodes.NodeInfo{{ID: "node_2", MasterKeyProblem: "CKR_DEVICE_ERROR"}}
	r.stalls("host-2", "CKR_DEVICE_ERROR")
	r.cancel()
	if _, there := r.hsm.held[3]; there {
		t.Error("the key of the canceled rotation is still in the HSM")
	}

	r.hsm.put(4, keys.UnknownCreator)
	r.must(r.begin(masterkeys.RotationSpec{}))
	r.cancel()
	if _, there := r.hsm.held[4]; !there {
		t.Error("the cancellation deleted a key from the vendor utility")
	}
	r.Propose(command.RemoveMember{ID: "node_2", At: 2})
	r.rotate(masterkeys.RotationSpec{}, 5)
}

func TestRotationNamesTheMissingSOPIN(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRotationFixture(t)
	ceremony, _ := enginetest.Ceremony(t)
	_, err := r.Engine.MasterKeys.SetCustodians(t.Context(), r.Appliance(""), ceremony)
	r.must(err)
	r.hsm.pinErr = fault.New(fault.Unavailable, "test", "hsm.so_pin_file is not configured")
	testbed.WantError(t, r.begin(masterkeys.RotationSpec{}), fault.Conflict, "so_pin_file")
	if list := r.Store.View().MasterKeys(); len(list) > 0 {
		t.Fatalf("the rotation started: %+v", list[0])
	}

	// A conflict in the HSM is no lost race with another node.
	r.hsm.pinErr, r.hsm.wrapErr = nil, fault.New(fault.Conflict, "test", "CKA_TRUSTED")
	r.must(r.begin(masterkeys.RotationSpec{}))
	r.stalls("host-1", "CKA_TRUSTED")
}

func TestRotationNeverReusesAnotherClustersKey(t *testing.T) {
	t.Parallel()
	r := newRotationFixture(t)
	r.hsm.put(2, keys.OtherCluster)
	testbed.WantError(t, r.begin(masterkeys.RotationSpec{Generation: 2}), fault.Conflict, "already created")
	r.rotate(masterkeys.RotationSpec{}, 3)
	r.hsm.put(4, keys.UnknownCreator)
	r.rotate(masterkeys.RotationSpec{}, 4) // from the vendor utility

	r.hsm.inherited = true
	r.hsm.put(5, keys.UnknownCreator)
	r.hsm.put(6, keys.UnknownCreator)
	testbed.WantError(t, r.begin(masterkeys.RotationSpec{}), fault.Conflict, "add --generation 7")
	for _, generation := range []uint32{4, 9999} {
		if err := r.begin(masterkeys.RotationSpec{Generation: generation}); fault.Of(err) != fault.Malformed {
			t.Errorf("generation %d: %v", generation, err)
		}
	}
	r.rotate(masterkeys.RotationSpec{Generation: 5}, 5)
	r.rotate(masterkeys.RotationSpec{Generation: 7}, 7)
	r.must(r.Engine.MasterKeys.ReportDiskSealed(t.Context(), 7))

	testbed.WantError(t, r.retire(5, masterkeys.RetirementSpec{LoseBackups: true}), fault.Conflict, "--delete-inherited")
	r.must(r.retire(5, masterkeys.RetirementSpec{Abandon: true}))
	r.must(r.retire(4, masterkeys.RetirementSpec{LoseBackups: true, DeleteInherited: true}))
	r.must(r.retire(3, masterkeys.RetirementSpec{LoseBackups: true})) // its own
	if got := slices.Sorted(maps.Keys(r.hsm.held)); !slices.Equal(got, []uint32{1, 2, 5, 6, 7}) {
		t.Errorf("the HSM has the generations %v", got)
	}
}

func TestLostGenerationBlocksNothing(t *testing.T) {
	t.Parallel()
	r := newRotationFixture(t)
	r.rotate(masterkeys.RotationSpec{}, 2)
	r.hsm.remove(2)
	r.settle()
	list, err := r.Engine.MasterKeys.MasterKeys(t.Context(), r.Operator)
	if err != nil || list.List[1].Nodes[0].Holds || !strings.Contains(list.NextStep, "--abandon") {
		t.Fatalf("got %+v, %v, want the new key missing on the first node and a hint at --abandon", list, err)
	}
	if r.Engine.MasterKeys.MissingMasterKey() == nil || r.Engine.MasterKeys.AwaitsMasterKey() || len(r.hsm.asked) > 0 {
		t.Fatalf("missing %+v, asked for %v", r.Engine.MasterKeys.MissingMasterKey(), r.hsm.asked)
	}
	testbed.WantError(t, r.retire(2, masterkeys.RetirementSpec{Abandon: true}), fault.Conflict, "in use")
	r.rotate(masterkeys.RotationSpec{}, 3)

	// The node asks for a later generation that another member has, and is not ready until it arrives.
	r.AddMember(2)
	third := r.hsm.held[3]
	r.Propose(command.HoldMasterKey{Generation: 3, Node: "node_2", Check: third, At: 1})
	r.hsm.remove(3)
	r.settle()
	if !r.Engine.MasterKeys.AwaitsMasterKey() || !slices.Equal(r.hsm.asked, []uint32{3}) {
		t.Fatalf("asked for %v", r.hsm.asked)
	}
	r.hsm.held[3] = third

	r.hsm.put(2, keys.OtherCluster) // the same label is not the same key
	testbed.WantError(t, r.retire(2, masterkeys.RetirementSpec{LoseBackups: true}), fault.Conflict, "--abandon")
	if r.Engine.MasterKeys.MissingMasterKey() == nil {
		t.Error("a different key counts as generation 2")
	}
	r.must(r.retire(2, masterkeys.RetirementSpec{Abandon: true}))
	if _, there := r.hsm.held[2]; !there || r.Engine.MasterKeys.MissingMasterKey() != nil {
		t.Errorf("after abandoning: in the HSM %v, status %+v", there, r.Engine.MasterKeys.MissingMasterKey())
	}
}

func TestRotationSkipsGenerationsInOtherHSMs(t *testing.T) {
	t.Parallel()
	r := newRotationFixture(t)
	r.facts = []nodes.NodeInfo{{ID: "node_2", Generations: []uint32{1, 2, 3}}}
	if err := r.begin(masterkeys.RotationSpec{Generation: 3}); fault.Of(err) != fault.Conflict {
		t.Errorf("selecting a generation of another HSM: %v", err)
	}
	r.rotate(masterkeys.RotationSpec{}, 4)
}

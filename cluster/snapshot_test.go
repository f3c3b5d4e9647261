package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// manyTenants returns a state machine whose snapshot spans several frames.
func manyTenants(t testing.TB, n int) *fsm {
	t.Helper()
	f := testFSM(t)
	statetest.Apply(t, f.db, state.Apply, statetest.Seed()...)
	for i := range n {
		c := statetest.NewTenant(fmt.Sprintf("many-%06d", i))
		c.Tenant.Name += strings.Repeat("x", 1000)
		statetest.Apply(t, f.db, state.Apply, c)
	}
	f.publish(effects{applied: uint64(n)})
	return f
}

func snapshotOf(t testing.TB, f *fsm) []byte {
	t.Helper()
	var b bytes.Buffer
	v := f.view.Load()
	if err := f.keys.WriteSnapshot(&b, &raft.SnapshotMeta{Index: 9, Term: 1}, v.Applied(), v.EncodeItems); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestSnapshotContentRefuses checks that snapshots with content that this version never writes are rejected.
func TestSnapshotContentRefuses(t *testing.T) {
	f := testFSM(t)
	item := func(table uint8, record any) []byte { return mustMarshal(t, []any{table, record}) }
	for name, c := range map[string]struct {
		record []byte
		text   string
	}{
		"unknown table":     {item(99, map[int]any{}), "unknown table 99"},
		"unknown field":     {item(2, map[int]any{9: 1}), "tenants"},
		"rubbish as record": {[]byte{0xff}, "frame 1"},
	} {
		t.Run(name, func(t *testing.T) {
			var b bytes.Buffer
			records := func(yield func([]byte) error) error { return yield(c.record) }
			if err := f.keys.WriteSnapshot(&b, &raft.SnapshotMeta{}, 3, records); err != nil {
				t.Fatal(err)
			}
			before := f.view.Load()
			if err := f.Restore(nopCloser{&b}); err == nil || !strings.Contains(err.Error(), c.text) {
				t.Fatalf("Restore: got %v, want an error containing %q", err, c.text)
			}
			if f.view.Load() != before {
				t.Fatal("a snapshot that failed replaced the state")
			}
		})
	}
}

// fullSink simulates a disk that fills up while a snapshot is written.
type fullSink struct {
	raft.SnapshotSink
	left      int
	cancelled bool
}

func (s *fullSink) Write(p []byte) (int, error) {
	if s.left -= len(p); s.left < 0 {
		return 0, errors.New("no space")
	}
	return len(p), nil
}

func (s *fullSink) Cancel() error { s.cancelled = true; return s.SnapshotSink.Cancel() }

func TestSnapshotOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := manyTenants(t, 200)
		n := mustOpen(t, testConfig(t, t.TempDir()))
		for _, left := range []int{0, 10, 100, 70000} {
			snap, err := f.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			real, err := n.storage.Snapshots().Create(storage.SnapshotVersion, 1, 1, raft.Configuration{}, 1, n.trans)
			if err != nil {
				t.Fatal(err)
			}
			own := real.(*storage.Sink)
			sink := &fullSink{SnapshotSink: own.SnapshotSink, left: left}
			own.SnapshotSink = sink
			if err := snap.Persist(own); err == nil || !sink.cancelled {
				t.Fatalf("after %d bytes: %v, cancelled %v", left, err, sink.cancelled)
			}
		}
	})
}

// tablesOf counts the records of each table.
func tablesOf(t testing.TB, v *state.View) []state.TableCount {
	t.Helper()
	b, err := state.NewBackup(v, "cls", 1)
	if err != nil {
		t.Fatal(err)
	}
	var records bytes.Buffer
	if err := b.Write(&records); err != nil {
		t.Fatal(err)
	}
	r, err := rehearse(&records)
	if err != nil {
		t.Fatal(err)
	}
	return r.Tables
}

// TestSnapshotOfEveryTable checks that every table survives a snapshot and restore.
func TestSnapshotOfEveryTable(t *testing.T) {
	f := testFSM(t)
	statetest.MustApply(t, f.db, state.Apply, append(statetest.World(),
		command.BeginMasterKey{Generation: 2, Maker: statetest.JoinNodeID(4), At: 60}, statetest.NewCustodians("00000001", ""), statetest.NewCheckpoint(10))...)
	f.publish(effects{applied: 2})
	for _, m := range f.view.Load().ActiveMembers() {
		statetest.MustApply(t, f.db, state.Apply, command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: 5})
	}
	statetest.MustApply(t, f.db, state.Apply, command.FinalizeVersion{Version: 5}, statetest.NewTenant("ten-c"),
		command.DeleteUser{Tenant: "ten-a", User: statetest.UserID("ten-a", 4)},
		command.ScheduleTenantDeletion{Tenant: "ten-c", At: 70, Wait: 10}, command.DeleteTenant{Tenant: "ten-c", At: 80},
		command.DeleteOrphanedKey{Label: "cs-key-0123456789abcdef01234567"},
		command.ResetMembers{Survivor: statetest.JoinNodeID(4), At: 90, History: 7, Index: 2})
	statetest.MustApply(t, f.db, state.Apply, command.SetUserRoles{
		Tenant: "ten-a", User: statetest.UserID("ten-a", 2), Roles: []entity.Role{entity.Owner, entity.Operator},
	})
	f.publish(effects{applied: 3})
	operator := f.view.Load().User(statetest.UserID("ten-a", 2))
	statetest.MustApply(t, f.db, state.Apply, statetest.NewClusterSettings(1, ""), statetest.NewSettingsRequest(2, operator))
	for _, m := range f.view.Load().ActiveMembers() {
		statetest.MustApply(t, f.db, state.Apply, command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: 6})
	}
	certificate := keys.Certificate{ID: "cert_0123456789abcdef", DER: []byte{1}, KeySum: keys.Sum(nil), CreatedAt: 100}
	statetest.MustApply(t, f.db, state.Apply, command.FinalizeVersion{Version: 6}, command.StoreCertificates{
		Tenant: "ten-a", Context: statetest.Orchard, By: operator.ID, Certificates: []keys.Certificate{certificate},
	})
	f.publish(effects{applied: 4})
	restored := roundTrip(t, f)
	before, after := tablesOf(t, f.view.Load()), tablesOf(t, restored.view.Load())
	for i, table := range before {
		if table.Records == 0 || after[i] != table {
			t.Errorf("%s: %d records became %d", table.Name, table.Records, after[i].Records)
		}
	}
	// The restore must rebuild the indexes.
	v := restored.view.Load()
	if v.Invitation(statetest.CodeHash(1, 3)) == nil || v.DeviceByUserCode("CODE-0001") == nil || v.TenantNamed("name of ten-a") == nil ||
		v.ApplicationByCertificate([32]byte(statetest.Fill(32, 1))) == nil || v.Tenant("ten-a").UserIdentified(statetest.IssuerOne, statetest.SubjectOne) == nil {
		t.Error("an index is not restored")
	}
}

func FuzzSnapshot(f *testing.F) {
	fsm := testFSM(f)
	statetest.MustApply(f, fsm.db, state.Apply, statetest.World()...)
	fsm.publish(effects{applied: 3})
	good := snapshotOf(f, fsm)
	for _, seed := range [][]byte{nil, good, good[:len(good)-1], good[:30], good[:8]} {
		f.Add(seed)
	}
	want := fsm.view.Load().Digest()
	f.Fuzz(func(t *testing.T, data []byte) {
		db, applied, err := readState(fsm.keys, bytes.NewReader(data))
		if err == nil && (applied != 3 || state.NewView(db, applied).Digest() != want) {
			t.Fatal("a snapshot opened that was never written")
		}
	})
}

package cluster

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

func testFSM(t interface{ Fatal(...any) }) *fsm {
	keys, err := storage.NewKeys(sensitive.New(statetest.Fill(32, 7)), "cls")
	if err != nil {
		t.Fatal(err)
	}
	return newFSM("node-1", nil, keys)
}

// TestInvariant10ApplyIsPure applies a random log three ways: entry by entry, as one batch, and with a snapshot and
// restore midway. The states and outcomes must be identical, and the state invariants must hold.
func TestInvariant10ApplyIsPure(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	rapid.Check(t, func(t *rapid.T) {
		commands := initialCommands()
		scratch := state.New()
		for i, c := range commands {
			applyOne(t, scratch, uint64(i+1), c)
		}
		for range 40 + choose(t, "length", 64) {
			c := drawCommand(t, state.NewView(scratch, 0))
			commands = append(commands, c)
			applyOne(t, scratch, uint64(len(commands)), c)
		}
		one, batch, restored := testFSM(t), testFSM(t), testFSM(t)
		logs := make([]*raft.Log, len(commands))
		for i, c := range commands {
			encoded, err := command.Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			sealed, err := one.keys.SealCommand(encoded)
			if err != nil {
				t.Fatal(err)
			}
			logs[i] = &raft.Log{Index: uint64(i + 1), Type: raft.LogCommand, Data: sealed}
		}
		var singly []any
		owned := map[string]bool{}
		for _, l := range logs {
			singly = append(singly, one.Apply(l))
			checkOwners(t, one.view.Load(), owned)
		}
		together := batch.ApplyBatch(logs)
		if a, b := fmt.Sprint(singly), fmt.Sprint(together); a != b {
			t.Fatalf("outcomes differ:\n%s\n%s", a, b)
		}
		half := rapid.IntRange(0, len(logs)).Draw(t, "half")
		for _, l := range logs[:half] {
			restored.Apply(l)
		}
		restored = roundTrip(t, restored)
		for _, l := range logs[half:] {
			restored.Apply(l)
		}
		a, b, c := one.view.Load(), batch.view.Load(), restored.view.Load()
		if a.Digest() != b.Digest() || a.Digest() != c.Digest() || a.Applied() != b.Applied() || a.Applied() != c.Applied() {
			t.Fatalf("digests %x, %x, %x at %d, %d, %d", a.Digest(), b.Digest(), c.Digest(), a.Applied(), b.Applied(), c.Applied())
		}
		checkRules(t, a)
	})
}

// initialCommands returns the prefix of every random log. It creates the records that approvals and guarded commands
// refer to.
func initialCommands() []command.Command {
	return []command.Command{
		statetest.NewCluster(), statetest.NewTenant("ten-a"), statetest.NewContext("ten-a", "apple", statetest.KeyID("apple", 0)), statetest.Rotation(2, 1),
		statetest.NewApplication("ten-a", "app-1", "apple"), statetest.NewUser("ten-a", "usr-1"), statetest.NewUser("ten-a", "usr-2"), statetest.NewUser("ten-a", "usr-3"),
		statetest.NewSession("ten-a", "usr-1", 1, 0, 60), statetest.NewSession("ten-a", "usr-2", 2, 0, 60), statetest.NewSession("ten-a", "usr-3", 3, 0, 60),
		statetest.Settings(1, statetest.Rule(entity.ActionDestroyKey, 1), statetest.Rule(entity.ActionDeleteTenant, 2)),
	}
}

// applyOne encodes, decodes and applies a command, as for a log entry.
func applyOne(t *rapid.T, db *memdb.MemDB, index uint64, c command.Command) command.Outcome {
	decoded, err := command.Decode(statetest.Encoded(c))
	if err != nil {
		t.Fatal(err)
	}
	txn := db.Txn(true)
	defer txn.Commit()
	return state.Apply(txn, index, decoded)
}

// roundTrip writes a snapshot and restores it into a new state machine.
func roundTrip(t interface {
	Fatal(...any)
	Fatalf(string, ...any)
}, f *fsm) *fsm {
	var b bytes.Buffer
	before := f.view.Load()
	if err := f.keys.WriteSnapshot(&b, &raft.SnapshotMeta{Index: 9, Term: 1}, before.Applied(), before.EncodeItems); err != nil {
		t.Fatal(err)
	}
	next := testFSM(t)
	if err := next.Restore(nopCloser{&b}); err != nil {
		t.Fatal(err)
	}
	after := next.view.Load()
	if after.Digest() != before.Digest() || after.Applied() != before.Applied() {
		t.Fatalf("the restored state is another: %x at %d, not %x at %d", after.Digest(), after.Applied(), before.Digest(), before.Applied())
	}
	return next
}

type nopCloser struct{ *bytes.Buffer }

func (nopCloser) Close() error { return nil }

// checkOwners checks that a tenant that has had an enabled owner keeps one until it is deleted.
func checkOwners(t *rapid.T, v *state.View, owned map[string]bool) {
	for _, id := range []string{"ten-a", "ten-b", "ten-c"} {
		tenant := v.Tenant(id)
		has := slices.ContainsFunc(tenant.Users(), func(u *entity.User) bool {
			return u.Status == entity.Enabled && u.Has(entity.Owner)
		})
		if owned[id] && !has && tenant.Record() != nil {
			t.Fatalf("%s has no owner any more", id)
		}
		owned[id] = has
	}
}

// checkRules checks the invariants that hold in every state.
func checkRules(t *rapid.T, v *state.View) {
	for _, id := range []string{"ten-a", "ten-b", "ten-c"} {
		tenant := v.Tenant(id)
		if r := tenant.Record(); r != nil && r.DeleteAt != 0 && r.Status != entity.Disabled {
			t.Fatalf("%s waits for its deletion and is %s", id, r.Status)
		}
		for _, k := range tenant.Versions() {
			checkVersion(t, tenant, k)
		}
		for _, c := range tenant.Contexts() {
			checkOwner(t, c.Name, c.ActiveKey, c.Versions, tenant.ContextVersions(c.Name))
		}
		for _, o := range tenant.NamedKeys() {
			if err := o.Validate(); err != nil {
				t.Fatal(err)
			}
			checkOwner(t, o.Name, o.ActiveKey, o.Versions, tenant.NamedKeyVersions(o.Name))
		}
		for a := range tenant.ApprovalsIn(entity.Span{}) {
			checkApproval(t, tenant, a)
		}
	}
	checkMembers(t, v)
	for _, s := range allOf[entity.Session](v) {
		if u := v.Tenant(s.Tenant).User(s.User); u == nil || u.Status != entity.Enabled {
			t.Fatalf("a session of %s, who is %+v", s.User, u)
		}
	}
	for _, d := range allOf[entity.Device](v) {
		if d.State == entity.DeviceApproved && (v.Tenant(d.Tenant).User(d.User) == nil || v.Tenant(d.Tenant).User(d.User).Status != entity.Enabled) {
			t.Fatalf("a sign-in approved by %s, who is not there", d.User)
		}
	}
	for _, r := range v.Records() {
		checkBelongs(t, v, r)
	}
}

// allOf returns the records of one kind.
func allOf[R any](v *state.View) []*R {
	var found []*R
	for _, r := range v.Records() {
		if r, ok := r.(*R); ok {
			found = append(found, r)
		}
	}
	return found
}

// checkMembers checks that a cluster with members has an active one, and that active members have distinct addresses
// and support the cluster protocol version.
func checkMembers(t *rapid.T, v *state.View) {
	active, addresses := 0, map[string]bool{}
	for _, m := range v.Members() {
		if (m.Status == entity.MemberRemoved) != (m.RemovedAt != 0) {
			t.Fatalf("member: got %+v, want RemovedAt set if and only if it is removed", m)
		}
		if m.Status != entity.MemberActive {
			continue
		}
		if active++; addresses[m.Address] || m.CommandVersion < v.Cluster().ProtocolVersion() {
			t.Fatalf("active member: got %+v, want a unique address and at least the cluster's protocol version", m)
		}
		addresses[m.Address] = true
	}
	if active == 0 && len(v.Members()) > 0 {
		t.Fatal("the cluster has no active member any more")
	}
}

// checkBelongs checks that a record that names a tenant does not outlive that tenant.
func checkBelongs(t *rapid.T, v *state.View, record any) {
	field := reflect.ValueOf(record).Elem().FieldByName("Tenant")
	if !field.IsValid() || field.String() == "" {
		return
	}
	if v.Tenant(field.String()).Record() == nil {
		t.Fatalf("a record of no tenant: %+v", record)
	}
}

// checkOwner checks that a context or named key has count versions, and that only the version that it references can be
// active.
func checkOwner(t *rapid.T, name, active string, count uint32, versions []*keys.Version) {
	named := false
	for _, k := range versions {
		named = named || k.ID == active
		if k.State == keys.Active && k.ID != active {
			t.Fatalf("%s is active and not the key of %s", k.ID, name)
		}
	}
	if !named || len(versions) != int(count) {
		t.Fatalf("%s: %d versions, counter %d, names its key: %v", name, len(versions), count, named)
	}
}

func checkVersion(t *rapid.T, tenant *state.TenantView, k *keys.Version) {
	if err := k.Validate(); err != nil {
		t.Fatal(err)
	}
	if k.State == keys.Destroyed && (len(k.Salt)+len(k.Sealed)+len(k.Wrapped) != 0 || k.DestroyedAt == 0) {
		t.Fatalf("a destroyed version holds material: %+v", k)
	}
	if tenant.Context(k.Context) == nil || k.KeyName != "" && tenant.NamedKey(k.KeyName) == nil {
		t.Fatalf("a version of nothing: %+v", k)
	}
}

func checkApproval(t *rapid.T, tenant *state.TenantView, a *entity.Approval) {
	users := map[string]bool{a.Requester: true}
	for _, d := range a.Decisions {
		if users[d.User] {
			t.Fatalf("%s has decided twice, or about his own request: %+v", d.User, a)
		}
		users[d.User] = true
		if u := tenant.User(d.User); a.State == entity.ApprovalPending && (u == nil || u.Status != entity.Enabled || !d.Approve) {
			t.Fatalf("a decision that does not count: %+v", a)
		}
	}
	if a.State == entity.ApprovalExecuted && len(a.Decisions) < int(a.Required) {
		t.Fatalf("done with too few approvals: %+v", a)
	}
}

package kmipobjects_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

type operation struct {
	action rbac.Action
	run    func(f *fixture, id string) error
}

var cbc = kmipobjects.Cipher{Mode: kmipobjects.ModeCBC}

// The operations on an existing object. Each succeeds on an active key, and the writes do in this order on a new key.
var (
	materialUses = []operation{
		{rbac.KMIPGet, func(f *fixture, id string) error { return errorOf(f.get(id)) }},
		{rbac.KMIPEncrypt, func(f *fixture, id string) error { return errorOf(f.encrypt(id, gcm, kmipobjects.Message{})) }},
		{rbac.KMIPDecrypt, func(f *fixture, id string) error {
			return errorOf(f.decrypt(id, cbc, kmipobjects.Message{Data: make([]byte, 16), IV: make([]byte, 16)}))
		}},
	}
	reads = append([]operation{{rbac.KMIPDescribe, func(f *fixture, id string) error {
		return errorOf(f.Engine.KMIP.DescribeObject(f.t.Context(), f.call(), id))
	}}}, materialUses...)
	writes = []operation{
		{rbac.KMIPUpdate, func(f *fixture, id string) error { return f.update(id, named("new")) }},
		{rbac.KMIPActivate, (*fixture).activate},
		{rbac.KMIPRekey, func(f *fixture, id string) error {
			return errorOf(f.Engine.KMIP.RekeyObject(f.t.Context(), f.call(), id, kmipobjects.Rekey{}))
		}},
		{rbac.KMIPRevoke, func(f *fixture, id string) error { return f.revoke(id, false) }},
		{rbac.KMIPDestroy, (*fixture).destroy},
	}
	locateByID = operation{rbac.KMIPLocate, func(f *fixture, id string) error {
		ids, err := f.locate(kmipobjects.Query{ID: id})
		if err == nil && len(ids) == 0 {
			return kmipobjects.ErrNotFound
		}
		return err
	}}
	allReads = append([]operation{locateByID}, reads...)
)

func TestGrants(t *testing.T) {
	f := newFixture(t)
	f.Apply(command.CreateTenant{Tenant: entity.Tenant{ID: "other", Name: "other", Status: entity.Enabled, CreatedAt: 1}})
	f.addStore("other", "db", true)
	f.addStore(enginetest.TenantID, "backup", true)
	f.addStore(enginetest.TenantID, "kv", false)
	f.AddUser(entity.User{ID: "ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
	id, owner := f.key(active), *f
	owner.subject = enginetest.UserCall("ann").Subject
	denied, missing := fault.Forbidden, kmipobjects.ErrNotFound
	for _, c := range []struct {
		client              *fixture
		read, write, create error
	}{
		{f.as("reader", grant("db", true, false)), nil, denied, denied},
		{f.as("neighbor", grant("backup", true, true), grant("kv", true, true)), missing, missing, nil},
		{f.as("replica", grant("backup", true, true), grant("db", true, false)), nil, denied, nil},
		{f.inTenant("other", "stranger", grant("db", true, true)), missing, missing, nil},
		{&owner, denied, denied, denied},
	} {
		for _, op := range allReads {
			f.fails(op.run(c.client, id), c.read)
		}
		f.fails(errorOf(f.Engine.KMIP.CheckObject(t.Context(), c.client.call(), id, kmipobjects.Intent{})), c.read)
		for _, op := range writes {
			f.fails(op.run(c.client, id), c.write)
		}
		f.fails(errorOf(c.client.create(symmetric(entity.ObjectAES, 128))), c.create)
	}
	depositor := f.as("depositor", grant("db", false, true))
	for _, op := range allReads {
		f.fails(op.run(depositor, id), denied)
	}
	_, err := f.as("both", grant("db", true, true), grant("backup", true, true)).create(symmetric(entity.ObjectAES, 128))
	if fault.Of(err) != denied || !strings.Contains(err.Error(), "backup, db") {
		t.Errorf("with two writable stores: %v", err)
	}
}

func TestObjectsAndSecretsAreSeparate(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.addStore(enginetest.TenantID, "kv", false)
	f = f.as("both", grant("db", true, true), grant("kv", true, true))
	f.Check(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.call(), secrets.Ref{Store: "kv", Path: "password"}, []byte("value"), nil)))
	for _, op := range slices.Concat(writes, allReads) {
		f.fails(op.run(f, "password"), kmipobjects.ErrNotFound)
	}
	e, ref := f.Engine, secrets.Ref{Store: "db", Path: f.key()}
	for _, err := range []error{
		errorOf(e.Secrets.ReadSecret(ctx, f.call(), ref, 1)),
		errorOf(e.Secrets.WriteSecret(ctx, f.call(), ref, nil, nil)),
		errorOf(e.Secrets.PatchSecret(ctx, f.call(), ref, nil, 0, func(old []byte) ([]byte, error) { return old, nil })),
		errorOf(e.Secrets.SecretMetadata(ctx, f.call(), ref)),
		e.Secrets.SetSecretMetadata(ctx, f.call(), ref, secrets.MetadataChange{}),
		e.Secrets.DeleteSecretVersions(ctx, f.call(), ref, nil),
		e.Secrets.UndeleteSecretVersions(ctx, f.call(), ref, nil),
		errorOf(e.Secrets.DestroySecret(ctx, f.call(), ref, secrets.Destruction{All: true})),
		errorOf(e.Secrets.ListSecrets(ctx, f.call(), ref.Store, "", usecase.Range{})),
	} {
		f.fails(err, fault.NotFound)
	}
}

func TestAuditRecords(t *testing.T) {
	f := newFixture(t)
	expect := func(action rbac.Action, id string) {
		t.Helper()
		var got []audit.Record
		for _, r := range f.Audit.Records() {
			if r.Action == string(action) && r.Resource == id && r.Result != audit.Started {
				got = append(got, r.Record)
			}
		}
		if len(got) != 1 || got[0].Result != audit.Success || got[0].Subject != f.subject.ID {
			t.Errorf("%s: got %+v, want one audit record of success by %s", action, got, f.subject.ID)
		}
	}
	used, changed := f.key(active), f.key()
	expect(rbac.KMIPCreate, used)
	for id, list := range map[string][]operation{used: allReads, changed: writes} {
		for _, op := range list {
			f.Check(op.run(f, id))
			expect(op.action, id)
		}
	}
	f.Audit.OnAppend(func(*audit.Record) error { return errors.New("the disk is full") })
	for _, op := range allReads {
		f.fails(op.run(f, used), fault.AuditUnavailable)
	}
}

func TestLimits(t *testing.T) {
	f := newFixture(t)
	id := f.key(active)
	for _, op := range slices.Concat(allReads, writes[:1], writes[2:3]) {
		node := f.otherNode()
		node.settings(entity.Settings{ContextRate: entity.Rate{PerSecond: 1, Burst: 1}})
		f.Check(op.run(node, id))
		f.fails(op.run(node, id), fault.RateLimited)
	}
	f.settings(entity.Settings{Budget: &entity.Budget{Records: 2, Seconds: 60}})
	for _, want := range []error{nil, fault.RateLimited} {
		for _, op := range materialUses {
			if op.action == rbac.KMIPEncrypt {
				f.Check(op.run(f, id))
			} else {
				f.fails(op.run(f, id), want)
			}
		}
	}
}

// follower makes a node one of several. Its lease is valid until expired is set.
type follower struct {
	usecase.Store
	expired   bool
	barriers  int
	onBarrier func() error
	onPropose func() error
}

func (l *follower) install(c *engine.Config) { l.Store, c.Store = c.Store, l }
func (*follower) Lease() int64               { return 1 }
func (l *follower) Expired(int64) bool       { return l.expired }

func (l *follower) Barrier(context.Context) error {
	if l.barriers++; l.onBarrier != nil {
		return l.onBarrier()
	}
	return nil
}

func (l *follower) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if l.onPropose != nil {
		return command.Outcome{}, l.onPropose()
	}
	return l.Store.Propose(ctx, c)
}

func TestFirstGetWithoutALeader(t *testing.T) {
	f := newFixture(t)
	id := f.key()
	var l follower
	node := f.otherNode(l.install)
	l.onBarrier = func() error { return errors.New("no leader") }
	l.onPropose = func() error { l.expired = true; return l.onBarrier() } // the lease expires while the write waits
	if node.material(id); !l.expired {
		t.Error("the first Get did not try to clear the Fresh attribute")
	}
}

func TestFailedGetLeavesAnObjectFresh(t *testing.T) {
	f := newFixture(t)
	id := f.key()
	f.Audit.OnAppend(func(*audit.Record) error { return errors.New("the disk is full") })
	f.fails(errorOf(f.get(id)), fault.AuditUnavailable)
	f.Audit.OnAppend(func(*audit.Record) error { return nil })
	if !f.describe(id).Fresh {
		t.Error("a key that no client received is not fresh")
	}
}

func TestLaggingNodeFindsANewObject(t *testing.T) {
	f := newFixture(t)
	before := f.State.Snapshot()
	id := f.key(active)
	var l follower
	node := f.otherNode(l.install)
	l.onBarrier = func() error { node.State.Rollback(f.State.Snapshot()); return nil }
	for _, op := range slices.Concat(allReads, writes[:1]) {
		node.State.Rollback(before)
		f.fails(op.run(node, id), nil)
	}
	l.barriers = 0
	for _, op := range materialUses {
		f.Check(op.run(node, id))
	}
	if l.barriers != 0 {
		t.Errorf("a node that is up to date waited for %d barriers", l.barriers)
	}
}

func TestInvariant04ObjectsWithoutALease(t *testing.T) {
	f := newFixture(t)
	id := f.key(active)
	for _, op := range allReads {
		l := follower{expired: true}
		node := f.otherNode(l.install)
		f.fails(op.run(node, id), nil) // a leader was elected

		l.onBarrier = func() error { return errors.New("no leader") }
		f.fails(op.run(node, id), fault.StaleReplica)

		l.onBarrier = func() error { node.disableClient(); l.onBarrier = nil; return nil }
		f.fails(op.run(node, id), fault.Unauthenticated)
	}
}

func (f *fixture) disableClient() {
	f.Apply(command.SetApplicationStatus{Tenant: f.subject.Tenant, Application: f.subject.ID, Status: entity.Disabled})
}

func TestInvariant04RevocationDuringAnHSMCall(t *testing.T) {
	f := newFixture(t)
	id := f.key(active)
	ref := entity.SecretRef{Tenant: enginetest.TenantID, Store: "db", Path: id}
	for _, op := range materialUses {
		for want, meanwhile := range map[error]func(*fixture, *follower){
			fault.Unauthenticated:    func(node *fixture, _ *follower) { node.disableClient() },
			kmipobjects.ErrDestroyed: func(node *fixture, _ *follower) { node.Apply(command.DestroyKMIPObject{Secret: ref, At: 1, Wait: 1}) },
			fault.StaleReplica: func(_ *fixture, l *follower) {
				l.expired, l.onBarrier = true, func() error { return errors.New("no leader") }
			},
		} {
			var l follower
			node := f.otherNode(l.install)
			node.hsm.onExpand = func() { meanwhile(node, &l) }
			f.fails(op.run(node, id), want)
		}
	}
}

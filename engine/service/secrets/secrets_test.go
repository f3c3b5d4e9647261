package secrets_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

var db = secrets.Ref{Store: "kv", Path: "shop/db"}

// spyHSM counts key derivations and simulates an outage.
type spyHSM struct {
	keyring.HSM
	calls    int
	onExpand func()
	down     time.Time
}

func (h *spyHSM) ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	if h.calls++; h.onExpand != nil {
		h.onExpand()
	}
	return h.HSM.ExpandWith(ctx, generation, info, n)
}

func (h *spyHSM) DownSince() (time.Time, bool) { return h.down, !h.down.IsZero() }

func (h *spyHSM) install(c *engine.Config) { h.HSM, c.HSM = c.HSM, h }

// fixture has the store "kv", an application that may read and write all of it, and the owner "ann".
type fixture struct {
	*enginetest.Node
	t   *testing.T
	hsm *spyHSM
	app *usecase.Call
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, hsm: new(spyHSM)}
	f.Node = enginetest.New(t, f.hsm.install)
	f.AddUser(entity.User{ID: "ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
	_, err := f.Engine.Secrets.CreateSecretStore(t.Context(), owner(), "kv")
	f.Check(err)
	f.app = f.application("all", entity.SecretGrant{Store: "kv", Path: "*", Read: true, Write: true})
	return f
}

func owner() *usecase.Call { return enginetest.UserCall("ann") }

func (f *fixture) application(name string, grants ...entity.SecretGrant) *usecase.Call {
	app, err := f.Engine.Applications.CreateApplication(f.t.Context(), f.Call(), applications.ApplicationSpec{Name: name, SecretGrants: grants})
	f.Check(err)
	return &usecase.Call{Subject: &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID}}
}

func (f *fixture) write(ref secrets.Ref, data string) uint32 {
	f.t.Helper()
	v, err := f.Engine.Secrets.WriteSecret(f.t.Context(), f.app, ref, []byte(data), nil)
	f.Check(err)
	return v.Number
}

// reads checks a version of db. The expected result is its value or an error.
func (f *fixture) reads(version uint32, want any) {
	f.t.Helper()
	v, err := f.Engine.Secrets.ReadSecret(f.t.Context(), f.app, db, version)
	if wantErr, ok := want.(error); ok && errors.Is(err, wantErr) && v.Data.Len() == 0 {
		return
	}
	if got := string(v.Data.Reveal()); err != nil || got != want {
		f.t.Errorf("version %d is %q, %v; want %v", version, got, err, want)
	}
}

func (f *fixture) fails(err, want error) {
	f.t.Helper()
	if !errors.Is(err, want) {
		f.t.Errorf("got %v, want %v", err, want)
	}
}

func (f *fixture) destroy(c *usecase.Call, d secrets.Destruction) error {
	return errorOf(f.Engine.Secrets.DestroySecret(f.t.Context(), c, db, d))
}

func (f *fixture) stored() []*entity.SecretVersion {
	return f.State.View().Tenant(enginetest.TenantID).SecretVersions(db.Store, db.Path)
}

func (f *fixture) settings(s entity.Settings) {
	s.Revision = 1
	f.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: s})
}

func errorOf[T any](_ T, err error) error { return err }

func TestVersionsAndCheckAndSet(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.reads(0, secrets.ErrNoSecret)
	f.Check(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.app, db, []byte("one"), new(uint32(0)))))
	f.fails(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.app, db, []byte("late"), new(uint32(0)))), secrets.ErrCAS)
	largest := strings.Repeat("x", entity.DefaultSecretBytes)
	f.write(db, largest)
	f.fails(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.app, db, []byte(largest+"x"), nil)), fault.TooLarge)
	f.write(db, "")
	f.reads(1, "one")
	f.reads(2, largest)
	f.reads(0, "")
	f.reads(4, secrets.ErrNoSecret)

	f.Check(f.Engine.Secrets.SetSecretMetadata(ctx, f.app, db, secrets.MetadataChange{RequireCAS: new(true)}))
	f.fails(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.app, db, nil, nil)), secrets.ErrCASRequired)
	f.Check(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.app, db, nil, new(uint32(3)))))
	for _, path := range []string{"", "a/", "/a", "a//b", "a/../b", "a\x00b", "\xff", strings.Repeat("p", 253)} {
		f.fails(errorOf(f.Engine.Secrets.WriteSecret(ctx, f.app, secrets.Ref{Store: "kv", Path: path}, nil, nil)), fault.Malformed)
	}
}

// A patch that loses a race with another node is applied to the winner's value.
func TestPatchAfterConcurrentWrite(t *testing.T) {
	f := newFixture(t)
	f.write(db, "a")
	other := enginetest.Open(t, f.State.Snapshot())
	f.Check(errorOf(other.Engine.Secrets.WriteSecret(t.Context(), &usecase.Call{Subject: f.app.Subject}, db, []byte("b"), nil)))
	winner := other.State.View().Tenant(enginetest.TenantID).SecretVersion(db.Store, db.Path, 2)
	f.Check(errorOf(f.Engine.Secrets.PatchSecret(t.Context(), f.app, db, nil, 0, func(old []byte) ([]byte, error) {
		if len(f.stored()) == 1 {
			f.Apply(command.PutSecret{Version: *winner, Replaces: 1})
		}
		return append(old, '+'), nil
	})))
	f.reads(3, "b+")
}

func TestPermissions(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.write(db, "one")
	f.AddUser(entity.User{ID: "ada", Name: "ada", Roles: []entity.Role{entity.Admin}})
	f.AddUser(entity.User{ID: "vic", Name: "vic", Roles: []entity.Role{entity.Viewer}})
	callers := map[string]*usecase.Call{
		"reader": f.application("reader", entity.SecretGrant{Store: "kv", Path: "shop/*", Read: true}),
		"writer": f.application("writer", entity.SecretGrant{Store: "kv", Path: "shop/db", Write: true}),
		"other":  f.application("other", entity.SecretGrant{Store: "kv", Path: "shop/db2", Read: true, Write: true}),
		"owner":  owner(), "admin": enginetest.UserCall("ada"), "viewer": enginetest.UserCall("vic"),
	}
	e, missing := f.Engine, []uint32{99}
	for i, c := range []struct {
		allowed string
		run     func(*usecase.Call) error
	}{
		{"reader", func(c *usecase.Call) error { return errorOf(e.Secrets.ReadSecret(ctx, c, db, 0)) }},
		{"writer", func(c *usecase.Call) error { return errorOf(e.Secrets.WriteSecret(ctx, c, db, nil, nil)) }},
		{"reader writer owner admin viewer", func(c *usecase.Call) error { return errorOf(e.Secrets.SecretMetadata(ctx, c, db)) }},
		{"writer owner admin", func(c *usecase.Call) error { return e.Secrets.SetSecretMetadata(ctx, c, db, secrets.MetadataChange{}) }},
		{"writer owner admin", func(c *usecase.Call) error { return e.Secrets.DeleteSecretVersions(ctx, c, db, missing) }},
		{"writer owner admin", func(c *usecase.Call) error { return e.Secrets.UndeleteSecretVersions(ctx, c, db, missing) }},
		{"writer owner admin", func(c *usecase.Call) error { return f.destroy(c, secrets.Destruction{Versions: missing, Reason: "r"}) }},
		{"owner admin", func(c *usecase.Call) error { return e.Secrets.CancelSecretDestruction(ctx, c, db, nil) }},
		{"owner", func(c *usecase.Call) error { return errorOf(e.Secrets.CreateSecretStore(ctx, c, "second")) }},
		{"owner", func(c *usecase.Call) error { return e.Secrets.DeleteSecretStore(ctx, c, "kv") }},
	} {
		for name, call := range callers {
			if err := c.run(call); errors.Is(err, fault.Forbidden) == strings.Contains(c.allowed, name) {
				t.Errorf("operation %d by %s: %v", i, name, err)
			}
		}
	}
}

func TestDeleteAndDestroy(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.write(db, "one")
	f.write(db, "two")
	f.Check(f.Engine.Secrets.DeleteSecretVersions(ctx, f.app, db, nil))
	f.reads(0, secrets.ErrUnreadable)
	f.reads(1, "one")
	f.Check(f.Engine.Secrets.UndeleteSecretVersions(ctx, f.app, db, []uint32{2}))
	f.reads(0, "two")

	f.fails(f.destroy(f.app, secrets.Destruction{}), fault.Malformed)
	f.fails(f.destroy(owner(), secrets.Destruction{All: true}), fault.Malformed)
	f.Check(f.destroy(f.app, secrets.Destruction{All: true}))
	f.reads(1, secrets.ErrNoSecret)
	f.fails(errorOf(f.Engine.Secrets.SecretMetadata(ctx, f.app, db)), secrets.ErrNoSecret)
	if m, err := f.Engine.Secrets.SecretMetadata(ctx, owner(), db); err != nil || !m.Removed || len(slices.Collect(m.Versions)) != 2 {
		t.Errorf("the owner sees %+v, %v", m, err)
	}
	f.Check(f.Engine.Secrets.CancelSecretDestruction(ctx, owner(), db, nil))
	f.reads(1, "one")

	f.Check(f.destroy(f.app, secrets.Destruction{Versions: []uint32{1}, WaitDays: new(0)}))
	f.Check(f.Engine.Secrets.UndeleteSecretVersions(ctx, f.app, db, []uint32{1}))
	f.reads(1, secrets.ErrUnreadable)
	for _, want := range []int{2, 1} { // after four days and after eight
		f.Clock.Advance(4 * 24 * time.Hour)
		f.Check(f.Engine.Periodic.RunTasks(ctx))
		if n := len(f.stored()); n != want {
			t.Errorf("%d versions are stored, want %d", n, want)
		}
	}
	f.reads(1, secrets.ErrUnreadable)

	f.Check(f.destroy(f.app, secrets.Destruction{All: true}))
	if v, err := f.Engine.Secrets.WriteSecret(ctx, f.app, db, []byte("rewritten"), new(uint32(0))); err != nil || v.Number != 1 {
		t.Errorf("the new secret starts with version %d, %v", v.Number, err)
	}
	if m, err := f.Engine.Secrets.SecretMetadata(ctx, f.app, db); err != nil || m.Oldest != 1 || m.Current != 1 {
		t.Errorf("the application sees %+v, %v", m, err)
	}
}

func TestDestructionUnderDualControl(t *testing.T) {
	f := newFixture(t)
	f.write(db, "one")
	f.AddUser(entity.User{ID: "ben", Name: "ben", Roles: []entity.Role{entity.Owner}})
	f.settings(entity.Settings{Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}}})
	f.fails(f.destroy(f.app, secrets.Destruction{All: true}), fault.Forbidden)
	forced := owner()
	forced.Force = true
	request, err := f.Engine.Secrets.DestroySecret(t.Context(), forced, db, secrets.Destruction{All: true, Reason: "retired"})
	f.Check(err)
	f.reads(0, "one")
	approvedAt := enginetest.Start + time.Hour.Milliseconds()
	f.Apply(command.DecideApproval{Tenant: request.Tenant, ID: request.ID, Decision: entity.Decision{
		User: "ben", At: approvedAt, Approve: true,
	}})
	f.reads(0, secrets.ErrNoSecret)
	if at := f.stored()[0].DestroyAt; at != approvedAt+entity.DefaultDestroyWait {
		t.Errorf("the version is erased %d ms after the approval", at-approvedAt)
	}
}

func TestLabels(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		change secrets.MetadataChange
		want   string
	}{
		{secrets.MetadataChange{Labels: map[string]string{"a": "1", "b": "2"}}, "map[a:1 b:2]"},
		{secrets.MetadataChange{}, "map[a:1 b:2]"},
		{secrets.MetadataChange{Labels: map[string]string{"c": "3"}, Merge: true, Remove: []string{"a"}}, "map[b:2 c:3]"},
		{secrets.MetadataChange{Labels: map[string]string{}}, "map[]"},
	} {
		f.Check(f.Engine.Secrets.SetSecretMetadata(t.Context(), f.app, db, c.change))
		if m, err := f.Engine.Secrets.SecretMetadata(t.Context(), f.app, db); err != nil || fmt.Sprint(m.Labels) != c.want || m.Current != 0 {
			t.Errorf("after %+v: %+v, %v", c.change, m, err)
		}
	}
	f.reads(0, secrets.ErrNoSecret)
	large := secrets.MetadataChange{Labels: map[string]string{"a": strings.Repeat("x", entity.MaxSecretLabelBytes)}}
	f.fails(f.Engine.Secrets.SetSecretMetadata(t.Context(), f.app, db, large), fault.Malformed)
}

func names[T any](list usecase.List[T], err error) string {
	if err != nil {
		return fault.Of(err).Code()
	}
	var found []string
	for name := range list {
		found = append(found, name)
	}
	return strings.Join(found, " ")
}

func TestLists(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	for _, path := range []string{"a", "a-b", "a/x", "a/y/1", "a/y/2", "b/é", db.Path} {
		f.write(secrets.Ref{Store: "kv", Path: path}, "")
	}
	f.Check(f.destroy(f.app, secrets.Destruction{All: true}))
	f.Check(errorOf(f.Engine.Secrets.CreateSecretStore(ctx, owner(), "second")))
	narrow := f.application("narrow", entity.SecretGrant{Store: "kv", Path: "a/y/2", Read: true})
	for _, c := range []struct {
		caller    *usecase.Call
		dir, want string
		span      usecase.Range
	}{
		{caller: f.app, want: "a a-b a/ b/"},
		{caller: owner(), want: "a a-b a/ b/ shop/"},
		{caller: f.app, dir: "a", want: "x y/"},
		{caller: f.app, span: usecase.Range{After: "a/"}, want: "b/"},
		{caller: f.app, span: usecase.Range{Prefix: "a", After: "a"}, want: "a-b a/"},
		{caller: narrow, want: "a/"},
		{caller: narrow, dir: "a/y/", want: "2"},
		{caller: narrow, dir: "b", want: "forbidden"},
	} {
		if got := names(f.Engine.Secrets.ListSecrets(ctx, c.caller, "kv", c.dir, c.span)); got != c.want {
			t.Errorf("%s lists %q %+v: %q, want %q", c.caller.Subject.ID, c.dir, c.span, got, c.want)
		}
	}
	for c, want := range map[*usecase.Call]string{owner(): "kv second", narrow: "kv", f.application("none"): ""} {
		if got := names(f.Engine.Secrets.ListSecretStores(ctx, c, usecase.Range{})); got != want {
			t.Errorf("%s lists the stores %q, want %q", c.Subject.ID, got, want)
		}
	}
	f.fails(errorOf(f.Engine.Secrets.SecretStore(ctx, narrow, "second")), fault.Forbidden)
}

func TestStoreDeletionRevokesGrants(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	for _, name := range []string{"", "sys", "Auth", "transit", "sys/b", "a//b", "a/", "/a", "a/..", ".."} {
		f.fails(errorOf(f.Engine.Secrets.CreateSecretStore(ctx, owner(), name)), fault.Malformed)
	}
	f.Check(f.Engine.Secrets.DeleteSecretStore(ctx, owner(), "kv"))
	f.Check(errorOf(f.Engine.Secrets.CreateSecretStore(ctx, owner(), "kv")))
	f.reads(0, fault.Forbidden)
}

func TestValueIsBoundToItsRecord(t *testing.T) {
	f := newFixture(t)
	f.write(db, "marmalade")
	v := f.stored()[0]
	if bytes.Contains(v.Sealed, []byte("marmalade")) {
		t.Error("the value is stored in plaintext")
	}
	for i, change := range []func(*entity.SecretVersion){
		func(*entity.SecretVersion) {},
		func(v *entity.SecretVersion) { v.Tenant = "other" }, func(v *entity.SecretVersion) { v.Store = "other" },
		func(v *entity.SecretVersion) { v.Path = "other" }, func(v *entity.SecretVersion) { v.Number++ },
	} {
		moved := *v
		change(&moved)
		if _, err := derive.Unseal(t.Context(), f.hsm, derive.SecretOwner(&moved), v.Sealed); (err == nil) != (i == 0) {
			t.Errorf("change %d: %v", i, err)
		}
	}
}

func TestReadsUseTheCachedKey(t *testing.T) {
	f := newFixture(t)
	f.write(db, "one")
	calls := f.hsm.calls
	f.Engine.Periodic.MaintainCaches()
	if f.reads(0, "one"); f.hsm.calls != calls {
		t.Error("a read called the HSM")
	}
	f.hsm.down = f.Clock.Now()
	f.reads(0, "one")
	f.Clock.Advance(2 * time.Minute) // beyond the grace period
	f.reads(0, fault.HSMUnavailable)
}

func TestRevocationDuringARead(t *testing.T) {
	f := newFixture(t)
	f.write(db, "one")
	f.Node = enginetest.Open(t, f.State.Snapshot(), f.hsm.install) // with an empty key cache
	f.hsm.onExpand = func() {
		f.Apply(command.SetApplicationStatus{Tenant: enginetest.TenantID, Application: f.app.Subject.ID, Status: entity.Disabled})
	}
	f.reads(0, fault.Unauthenticated)
}

func TestReadsAreAudited(t *testing.T) {
	f := newFixture(t)
	f.write(db, "marmalade")
	f.reads(0, "marmalade")
	if r := f.Audit.Last(t); r.Action != "secret.read" || r.Resource != "kv/shop/db" || r.KeyID != "v1" || r.Result != audit.Success {
		t.Errorf("got %+v, want an audit record of a successful secret.read of kv/shop/db v1", r)
	}
	if strings.Contains(fmt.Sprint(f.Audit.Records()), "marmalade") {
		t.Error("the value is in the audit log")
	}
	f.Audit.OnAppend(func(*audit.Record) error { return errors.New("disk full") })
	f.reads(0, fault.AuditUnavailable)
}

func TestReadsAreLimited(t *testing.T) {
	for _, s := range []entity.Settings{ // the test's clock stands still
		{ContextRate: entity.Rate{PerSecond: 1, Burst: 1}}, {Budget: &entity.Budget{Records: 1, Seconds: 60}},
	} {
		f := newFixture(t)
		f.write(db, "one")
		f.settings(s)
		f.reads(0, "one")
		f.reads(0, fault.RateLimited)
	}
}

// follower is a cluster member that applies a write of another node only when it waits for a barrier.
type follower struct {
	usecase.Store
	catchUp func()
}

func (*follower) Lease() int64 { return 1 }

func (s *follower) Barrier(context.Context) error {
	s.catchUp()
	return nil
}

func TestReadsAreNeverStale(t *testing.T) {
	f := newFixture(t)
	f.write(db, "one")
	behind := f.State.Snapshot()
	f.write(db, "two")
	write := command.PutSecret{Version: *f.stored()[1], Replaces: 1}
	f.Node = enginetest.Open(t, behind, func(c *engine.Config) { c.Store = &follower{c.Store, func() { f.Apply(write) }} })
	f.reads(0, "two")
}

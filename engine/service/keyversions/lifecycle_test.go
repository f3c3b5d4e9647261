package keyversions_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/keyversions"
	"cryptoserve/engine/usecase"
)

// TestVersionStateTransitions applies each operation to a version in each state, and checks the resulting state and
// audit records.
func TestVersionStateTransitions(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	w.Owner() // its audit records are not checked
	acts := w.VersionOperations(w.Owner)
	actions := map[string]rbac.Action{
		"suspend": rbac.SuspendVersion, "resume": rbac.ResumeVersion, "deactivate": rbac.DeactivateVersion,
		"compromise": rbac.CompromiseVersion, "destroy": rbac.DestroyVersion, "cancel": rbac.CancelDestruction,
	}
	// Each case lists the steps that prepare a new version and the state after each operation. Unlisted operations must
	// be rejected.
	tests := []struct {
		name   string
		before []string // "rotate" replaces the version with a newer one
		after  map[string]keys.State
	}{
		{"active", nil, map[string]keys.State{
			"suspend": keys.Suspended, "deactivate": keys.Deactivated, "compromise": keys.Compromised,
		}},
		{"suspended", []string{"suspend"}, map[string]keys.State{
			"resume": keys.Active, "deactivate": keys.Deactivated, "compromise": keys.Compromised,
		}},
		{"suspended and replaced", []string{"suspend", "rotate"}, map[string]keys.State{
			"resume": keys.Deactivated, "deactivate": keys.Deactivated, "compromise": keys.Compromised,
		}},
		{"deactivated", []string{"rotate"}, map[string]keys.State{"compromise": keys.Compromised, "destroy": keys.Deactivated}},
		{"compromised", []string{"compromise"}, map[string]keys.State{"destroy": keys.Compromised}},
		{"waiting", []string{"rotate", "destroy"}, map[string]keys.State{
			"compromise": keys.Compromised, "cancel": keys.Deactivated,
		}},
		{"destroyed", []string{"rotate", "destroy", "duties"}, nil},
	}
	for _, tt := range tests {
		for name, act := range acts {
			t.Run(tt.name+"/"+name, func(t *testing.T) {
				id := w.Rotate("user-pii").Version.ID
				for _, b := range tt.before {
					var err error
					switch b {
					case "rotate":
						w.Rotate("user-pii")
					case "duties":
						err = w.Engine.Periodic.RunTasks(t.Context())
					default:
						err = acts[b](id)
					}
					if err != nil {
						t.Fatalf("%s: %v", b, err)
					}
				}
				before := w.Version(id)
				var records []audit.Record
				w.Audit.OnAppend = func(r *audit.Record) { records = append(records, *r) }
				err := act(id)
				w.Audit.OnAppend = nil
				after, want := w.Version(id), tt.after[name]
				r := records[len(records)-1]
				if r.Action != string(actions[name]) || r.Resource != id || r.KeyID != id || r.Context != "user-pii" || r.Kind != "user" {
					t.Errorf("recorded %+v", r)
				}
				if want == keys.StateUnknown {
					if k := fault.Of(err); k != fault.KeyState && k != fault.Conflict {
						t.Errorf("got %v, want KeyState or Conflict", err)
					}
					if !reflect.DeepEqual(after, before) || r.Result != audit.Denied {
						t.Errorf("refused, and the version is %+v; recorded %+v", after, r)
					}
					return
				}
				if err != nil || after.State != want || after.Reason != "why" || (after.DestroyAt != 0) != (name == "destroy" || tt.name == "waiting" && name != "cancel") {
					t.Errorf("got %v, %+v, want state %v, the reason, and DestroyAt only if destruction is pending",
						err, after, want)
				}
				if len(records) != 2 || records[0].Result != audit.Started || r.Result != audit.Success {
					t.Errorf("%d records, the last %+v", len(records), r)
				}
			})
		}
	}
}

// Lifecycle operations are denied to other roles, applications, and other tenants. Another tenant gets the same error
// as for a nonexistent version.
func TestVersionLifecyclePermissions(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	other := w.NewTenant("other")
	key := w.NewKey(algs.Ed25519, keys.Host)
	id := w.ActiveKey("user-pii")
	ctx := t.Context()
	calls := func(c func() *usecase.Call) map[string]func(id string) error {
		acts := w.VersionOperations(c)
		acts["context minimum"] = func(string) error {
			return testbed.Second(w.Engine.KeyVersions.SetContextMinimum(ctx, c(), "user-pii", 1))
		}
		acts["key minimum"] = func(string) error { return testbed.Second(w.Engine.KeyVersions.SetKeyMinimum(ctx, c(), key, 1)) }
		acts["rotation"] = func(string) error { return w.Engine.KeyVersions.SetKeyRotation(ctx, c(), key, 30) }
		return acts
	}
	for _, role := range entity.Roles {
		allowed := role == entity.Admin || role == entity.Owner
		for name, act := range calls(func() *usecase.Call { return w.UserCall(w.Tenant, role) }) {
			if name == "suspend" && allowed {
				continue // covered by TestVersionStateTransitions
			}
			if err := act(id); errors.Is(err, fault.Forbidden) == allowed {
				t.Errorf("%s as %s: %v", name, role, err)
			}
		}
	}
	id = w.Rotate("user-pii").Version.ID
	for name, act := range calls(w.Call) {
		if err := act(id); !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s as an application: %v", name, err)
		}
	}
	for name, act := range calls(func() *usecase.Call { return testbed.CallOf(nil) }) {
		if err := act(id); !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("%s as nobody: %v", name, err)
		}
	}
	for name, act := range calls(func() *usecase.Call { return w.UserCall(other, entity.Owner) }) {
		theirs, none := act(id), act("key_user-pii_0000000000000000")
		if !errors.Is(theirs, fault.NotFound) || theirs.Error() != none.Error() {
			t.Errorf("%s from another tenant: %v, and of nothing: %v", name, theirs, none)
		}
	}
	lists := map[string]func(*usecase.Call) ([]keyversions.VersionInfo, error){
		"context": func(c *usecase.Call) ([]keyversions.VersionInfo, error) {
			return testbed.ListAllOf(w.Engine.KeyVersions.ContextVersions)(ctx, c, "user-pii")
		},
		"key": func(c *usecase.Call) ([]keyversions.VersionInfo, error) {
			return testbed.ListAllOf(w.Engine.KeyVersions.KeyVersions)(ctx, c, key)
		},
		"usage": func(c *usecase.Call) ([]keyversions.VersionInfo, error) {
			return testbed.ListAllOf(w.Engine.KeyVersions.KeyUsage)(ctx, c, "user-pii")
		},
	}
	for name, list := range lists {
		for _, role := range entity.Roles {
			want := fault.Unknown
			if role == entity.Operator || role == entity.Backup {
				want = fault.Forbidden
			}
			got, err := list(w.UserCall(w.Tenant, role))
			if fault.Of(err) != want || (err != nil && got != nil) {
				t.Errorf("versions of the %s as %s: %v", name, role, err)
			}
		}
		if _, err := list(w.UserCall(other, entity.Owner)); !errors.Is(err, fault.NotFound) {
			t.Errorf("versions of the %s from another tenant: %v", name, err)
		}
		if _, err := list(w.Call()); !errors.Is(err, fault.Forbidden) {
			t.Errorf("versions of the %s as an application: %v", name, err)
		}
		w.Audit.Fail.Store(true)
		got, err := list(w.Owner())
		w.Audit.Fail.Store(false)
		if got != nil || !errors.Is(err, fault.AuditUnavailable) {
			t.Errorf("versions of the %s without a record: %v, %v", name, got, err)
		}
	}
}

// Each invalid input has a distinct error and changes nothing.
func TestVersionLifecycleValidation(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "fixed", Derivation: entity.Deterministic})
	key := w.NewKey(algs.Ed25519, keys.Host)
	old := w.ActiveKey("user-pii")
	w.Rotate("user-pii")
	ctx, long := t.Context(), strings.Repeat("x", entity.ReasonMax+1)
	destroy := func(id, reason string, days ...int) error {
		var wait *int
		if len(days) > 0 {
			wait = &days[0]
		}
		_, err := w.Engine.KeyVersions.DestroyVersion(ctx, w.Owner(), id, reason, wait)
		return err
	}
	compromise := func(reason string) error {
		_, err := w.Engine.KeyVersions.CompromiseVersion(ctx, w.Owner(), old, reason)
		return err
	}
	suspend := func(id, reason string) error {
		_, err := w.Engine.KeyVersions.SuspendVersion(ctx, w.Owner(), id, reason)
		return err
	}
	for name, c := range map[string]struct {
		err  error
		want fault.Kind
		says string
	}{
		"compromise without a reason": {compromise(""), fault.Malformed, "reason"},
		"compromise, long reason":     {compromise(long), fault.Malformed, "reason"},
		"suspend, long reason":        {suspend(old, long), fault.Malformed, "reason"},
		"suspend nothing":             {suspend("", ""), fault.NotFound, ""},
		"suspend what is no id":       {suspend("key_user-pii_*\x00", ""), fault.NotFound, ""},
		"destroy without a reason":    {destroy(old, ""), fault.Malformed, "reason"},
		"destroy, long reason":        {destroy(old, long), fault.Malformed, "reason"},
		"destroy yesterday":           {destroy(old, "r", -1), fault.Malformed, "wait_days"},
		"destroy in a lifetime":       {destroy(old, "r", 367), fault.Malformed, "wait_days"},
		"destroy too soon":            {destroy(old, "r", 6), fault.Malformed, "wait_days"},
		"destroy nothing":             {destroy("key_user-pii_0000000000000000", "r"), fault.NotFound, ""},
		"minimum above all":           {testbed.Second(w.Engine.KeyVersions.SetContextMinimum(ctx, w.Owner(), "user-pii", 3)), fault.Conflict, ""},
		"minimum, no context":         {testbed.Second(w.Engine.KeyVersions.SetContextMinimum(ctx, w.Owner(), "none", 1)), fault.NotFound, ""},
		"minimum, bad context":        {testbed.Second(w.Engine.KeyVersions.SetContextMinimum(ctx, w.Owner(), "No!", 1)), fault.Malformed, "context"},
		"key minimum above all":       {testbed.Second(w.Engine.KeyVersions.SetKeyMinimum(ctx, w.Owner(), key, 2)), fault.Conflict, ""},
		"key minimum, no key":         {testbed.Second(w.Engine.KeyVersions.SetKeyMinimum(ctx, w.Owner(), "none", 1)), fault.NotFound, ""},
		"key minimum, bad key":        {testbed.Second(w.Engine.KeyVersions.SetKeyMinimum(ctx, w.Owner(), "No!", 1)), fault.Malformed, "key"},
		"rotation, negative":          {w.Engine.KeyVersions.SetKeyRotation(ctx, w.Owner(), key, -1), fault.Malformed, "days"},
		"rotation, too long":          {w.Engine.KeyVersions.SetKeyRotation(ctx, w.Owner(), key, 3651), fault.Malformed, "days"},
		"rotation, no key":            {w.Engine.KeyVersions.SetKeyRotation(ctx, w.Owner(), "none", 1), fault.NotFound, ""},
	} {
		var f *fault.Error
		if !errors.Is(c.err, c.want) || !errors.As(c.err, &f) {
			t.Errorf("%s: got %v, want a *fault.Error matching %v", name, c.err, c.want)
			continue
		}
		if c.says != "" && (len(f.Fields) != 1 || f.Fields[0].Name != c.says) {
			t.Errorf("%s: the fields are %+v", name, f.Fields)
		}
	}
	if v := w.Version(old); v.State != keys.Deactivated || v.DestroyAt != 0 || v.Reason != "" {
		t.Errorf("the version was changed: %+v", v)
	}
	for name, list := range map[string]func(string) ([]keyversions.VersionInfo, error){
		"context": func(n string) ([]keyversions.VersionInfo, error) {
			return testbed.ListAllOf(w.Engine.KeyVersions.ContextVersions)(ctx, w.Owner(), n)
		},
		"key": func(n string) ([]keyversions.VersionInfo, error) {
			return testbed.ListAllOf(w.Engine.KeyVersions.KeyVersions)(ctx, w.Owner(), n)
		},
		"usage": func(n string) ([]keyversions.VersionInfo, error) {
			return testbed.ListAllOf(w.Engine.KeyVersions.KeyUsage)(ctx, w.Owner(), n)
		},
	} {
		if _, err := list("No!"); !errors.Is(err, fault.Malformed) {
			t.Errorf("%s, bad name: %v", name, err)
		}
		if _, err := list("none"); !errors.Is(err, fault.NotFound) {
			t.Errorf("%s, no such name: %v", name, err)
		}
	}
}

// The waiting period defaults to the tenant's setting. A request can lengthen it, but can shorten it only as far as the
// configuration allows.
func TestWaitingPeriod(t *testing.T) {
	t.Parallel()
	const day = int64(24 * time.Hour / time.Millisecond)
	days := func(n int) *int { return &n }
	for name, c := range map[string]struct {
		minimum  time.Duration
		settings int64
		asked    *int
		want     int64 // in days; -1 means rejected
	}{
		"default":                     {0, 0, nil, 7},
		"longer":                      {0, 0, days(30), 30},
		"shorter":                     {0, 0, days(6), -1},
		"longer settings":             {0, 20 * day, nil, 20},
		"below the settings":          {0, 20 * day, days(19), -1},
		"settings below the minimum":  {0, day, nil, 7},
		"a minimum of two days":       {48 * time.Hour, 0, days(2), 2},
		"below that":                  {48 * time.Hour, 0, days(1), -1},
		"development":                 {-1, 0, days(0), 0},
		"development, if not said so": {-1, 0, nil, 7},
	} {
		t.Run(name, func(t *testing.T) {
			w := testbed.New(t, func(e *engine.Config) { e.DestroyMinimum = c.minimum })
			if c.settings != 0 {
				w.Propose(command.ChangeSettings{Tenant: w.Tenant, Settings: entity.Settings{DestroyWait: c.settings, Revision: 1}})
			}
			id := w.ActiveKey("user-pii")
			w.Rotate("user-pii")
			before := time.Now().UnixMilli()
			out, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(w.Owner()), id, "r", c.asked)
			if c.want < 0 {
				if !errors.Is(err, fault.Malformed) || w.Version(id).DestroyAt != 0 {
					t.Errorf("got %v, want Malformed and no scheduled destruction", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			at := out.Version.Record.DestroyAt - c.want*day
			if at < before || at > time.Now().UnixMilli() || w.Version(id).DestroyAt != out.Version.Record.DestroyAt {
				t.Errorf("it will be destroyed at %+v", out.Version.Record)
			}
		})
	}
}

// TestDestroySaysWhetherItShreds checks, for each kind of key, that the result reports whether the key material is
// shredded.
func TestDestroySaysWhetherItShreds(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "fixed", Derivation: entity.Deterministic})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "hybrid", QuantumSafe: true})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "salted"})
	now := 0
	ids := map[string]string{"salted": "", "fixed": "", "hybrid": ""}
	for name := range ids {
		ids[name] = w.ActiveKey(name)
		w.Rotate(name)
	}
	for _, p := range []keys.Protection{keys.Host, keys.HSM} {
		name := w.NewKey(algs.ECDSAP256, p)
		ids[name] = w.Store.View().Tenant(w.Tenant).NamedKey(name).ActiveKey
		if _, err := w.Engine.NamedKeys.RotateKey(t.Context(), w.Owner(), name); err != nil {
			t.Fatal(err)
		}
	}
	for name, id := range ids {
		out, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), id, "r", &now)
		if err != nil {
			t.Fatal(err)
		}
		if shreds := name != "fixed"; out.Version.Shreddable != shreds || (len(out.Warnings) == 0) != shreds {
			t.Errorf("%s: got %+v, want Shreddable = %v, with warnings only if false", name, out, shreds)
		}
	}
	if err := w.Engine.Periodic.RunTasks(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, id := range ids {
		v := w.Version(id)
		if v.State != keys.Destroyed || len(v.Salt)+len(v.Sealed)+len(v.Wrapped) != 0 {
			t.Errorf("%s: got %+v, want a destroyed version without key material", name, v)
		}
	}
	list, err := testbed.ListAllOf(w.Engine.KeyVersions.ContextVersions)(t.Context(), w.Owner(), "fixed")
	if err != nil || len(list) != 2 || list[1].Record.State != keys.Destroyed || list[1].Shreddable || !list[0].Active {
		t.Errorf("got %+v, %v, want an active version and a destroyed one that is not shreddable", list, err)
	}
}

// TestDestroyAsksForApproval checks that if the tenant requires approval for destruction, the waiting period starts at
// the final approval.
func TestDestroyAsksForApproval(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	rule := []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}}
	w.Propose(command.ChangeSettings{Tenant: w.Tenant, Settings: entity.Settings{Approvals: rule, Revision: 1}})
	id := w.ActiveKey("user-pii")
	approver := w.UserCall(w.Tenant, entity.Admin).Subject.ID
	two := 2
	if _, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), id, "r", &two); !errors.Is(err, fault.KeyState) {
		t.Errorf("of what cannot be destroyed: %v", err)
	}
	w.Rotate("user-pii")
	out, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(w.Owner()), id, "leaked", &two)
	if err != nil || out.Approval == nil {
		t.Fatalf("got %+v, %v, want an approval request", out, err)
	}
	a := out.Approval
	if a.Act != entity.ActionDestroyKey || a.Resource != id+entity.ForcedMark || a.Reason != "leaked" || a.Required != 1 || a.State != entity.ApprovalPending {
		t.Errorf("asked for %+v", a)
	}
	if w.Version(id).DestroyAt != 0 || w.Audit.Last.Load().Cause != "approval-asked, forced" {
		t.Errorf("the version is %+v, recorded %+v", w.Version(id), w.Audit.Last.Load())
	}
	at := time.Now().Add(48 * time.Hour).UnixMilli()
	w.Propose(command.DecideApproval{Tenant: w.Tenant, ID: a.ID, Decision: entity.Decision{User: approver, At: at, Approve: true}})
	if v := w.Version(id); v.DestroyAt != at+2*24*time.Hour.Milliseconds() || v.Reason != "leaked" {
		t.Errorf("the version is %+v", v)
	}
	// Canceling needs no approval.
	if _, err := w.Engine.KeyVersions.CancelDestruction(t.Context(), w.Owner(), id, ""); err != nil {
		t.Error(err)
	}
}

// TestScheduledVersionIsNotUsed checks that a version is unusable as soon as its destruction is scheduled, and usable
// again after cancellation.
func TestScheduledVersionIsNotUsed(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	id := w.ActiveKey("user-pii")
	w.Rotate("user-pii")
	if _, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(w.Owner()), id, "r", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.DecryptFailed) || w.Audit.Last.Load().Cause != "key-state" {
		t.Errorf("while it waits: %v, %+v", err, w.Audit.Last.Load())
	}
	if _, err := w.Engine.KeyVersions.CancelDestruction(t.Context(), w.Owner(), id, "still needed"); err != nil {
		t.Fatal(err)
	}
	if out, err := w.Decrypt("user-pii", frame, ""); err != nil || string(out.Plaintext) != "secret" {
		t.Errorf("after it was taken back: %v", err)
	}
}

// TestKeysLeaveTheCaches checks that keys are evicted immediately on the node that made the change, and within a second
// on the others.
func TestKeysLeaveTheCaches(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	signer := w.NewKey(algs.Ed25519, keys.Host)
	pair := w.NewKey(algs.MLKEM768, keys.Host)
	sent, err := w.Engine.KeyOps.Encapsulate(t.Context(), w.Call(), pair)
	if err != nil {
		t.Fatal(err)
	}
	uses := map[string]func(context.Context) error{
		"context": func(context.Context) error { _, err := w.Encrypt("user-pii", "x", ""); return err },
		signer: func(ctx context.Context) error {
			_, err := w.Engine.KeyOps.Sign(ctx, w.Call(), &keyops.SignRequest{Key: signer, Message: []byte("m")})
			return err
		},
		pair: func(ctx context.Context) error {
			_, err := w.Engine.KeyOps.Decapsulate(ctx, w.Call(), keyuse.VersionRef{Key: pair}, sent.Ciphertext)
			return err
		},
	}
	id := func(name string) string {
		if name == "context" {
			return w.ActiveKey("user-pii")
		}
		return w.Store.View().Tenant(w.Tenant).NamedKey(name).ActiveKey
	}
	acts := w.VersionOperations(w.Owner)
	for name, use := range uses {
		cached := func(when string, want int) {
			t.Helper()
			if n := cachedCopies(w.Engine, id(name)); n != want {
				t.Errorf("%s: %s: %d keys in memory", name, when, n)
			}
		}
		mustUse := func() {
			t.Helper()
			if err := use(t.Context()); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			cached("used", 1)
		}
		mustUse()
		if err := acts["suspend"](id(name)); err != nil {
			t.Fatal(err)
		}
		cached("suspended", 0)
		if err := acts["resume"](id(name)); err != nil {
			t.Fatal(err)
		}
		mustUse()
		w.Engine.Periodic.MaintainCaches()
		cached("swept", 1)
		// Simulate a change made on another node.
		w.Propose(command.SetVersionState{Tenant: w.Tenant, Key: id(name), State: keys.Suspended, At: 1})
		w.Engine.Periodic.MaintainCaches()
		cached("suspended elsewhere", 0)
		if err := acts["resume"](id(name)); err != nil {
			t.Fatal(err)
		}
		mustUse()
		if err := acts["compromise"](id(name)); err != nil {
			t.Fatal(err)
		}
		cached("compromised", 0)
		if err := acts["destroy"](id(name)); err != nil {
			t.Fatal(err)
		}
		if err := use(t.Context()); err == nil {
			t.Errorf("%s is used while it waits for its destruction", name)
		}
		cached("waiting", 0)
	}
}

// TestKeyBelowTheMinimumLeavesTheCaches checks that a version below the minimum is evicted, and works again when the
// minimum is lowered.
func TestKeyBelowTheMinimumLeavesTheCaches(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	old := w.ActiveKey("user-pii")
	w.Rotate("user-pii")
	for _, minimum := range []uint32{2, 0} {
		if _, err := w.Engine.KeyVersions.SetContextMinimum(t.Context(), testbed.Forced(w.Owner()), "user-pii", minimum); err != nil {
			t.Fatal(err)
		}
		w.Engine.Periodic.MaintainCaches()
		_, err := w.Decrypt("user-pii", frame, "")
		if minimum == 2 && (!errors.Is(err, fault.DecryptFailed) || cachedCopies(w.Engine, old) != 0) || minimum == 0 && err != nil {
			t.Errorf("with a minimum of %d: %v, %d keys in memory", minimum, err, cachedCopies(w.Engine, old))
		}
	}
}

// Authorized callers can still use a compromised key, but it is not cached.
func TestCompromisedKeyIsNotKept(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	old := w.ActiveKey("user-pii")
	w.Rotate("user-pii")
	if _, err := w.Engine.KeyVersions.CompromiseVersion(t.Context(), w.Owner(), old, "found in a dump"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("without the permission: %v", err)
	}
	w.Propose(command.ChangeApplication{Tenant: w.Tenant, Application: w.App.ID, Before: w.App.Grants, Grants: []entity.Grant{
		{Context: "user-pii", Encrypt: true, Decrypt: true, Compromised: true},
	}})
	out, err := w.Decrypt("user-pii", frame, "")
	if err != nil || string(out.Plaintext) != "secret" || cachedCopies(w.Engine, old) != 0 {
		t.Errorf("with the permission: %v, %d keys in memory", err, cachedCopies(w.Engine, old))
	}
	since := time.Now().Add(-time.Second)
	w.HSM.Down.Store(&since)
	defer w.HSM.Down.Store(nil)
	if _, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("without the token: %v", err)
	}
}

// cachedCopies returns the number of cached keys for a key version.
func cachedCopies(e *engine.Engine, keyID string) int {
	return len(slices.DeleteFunc(testbed.Keyring(e).CachedIDs(), func(id string) bool { return id != keyID }))
}

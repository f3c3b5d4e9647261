package engine_test

import (
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// newOneKeyFixture returns a fixture whose application may create one key, and use the keys that were set aside.
func newOneKeyFixture(t *testing.T) *fixture {
	t.Helper()
	w := newFixture(t)
	var err error
	w.app, err = w.engine.CreateApplication(t.Context(), w.appliance(w.tenant), iam.ApplicationSpec{
		Name: "manager", PrefixGrants: []entity.PrefixGrant{
			{Prefix: "_aside.", Encrypt: true, Decrypt: true}, {Prefix: "t-", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 1},
		},
	})
	w.check(err)
	return w
}

func (w *fixture) deleteTransitKey(name string) {
	w.t.Helper()
	w.check(second(w.configureTransitKey(name, engine.TransitKeyConfig{DeletionAllowed: new(true)})))
	w.check(w.engine.DeleteTransitKey(w.t.Context(), w.call(), name))
}

// transitOutputs uses a key, and returns a function that counts how many of its two outputs another name accepts.
func (w *fixture) transitOutputs(k *engine.TransitKeyInfo) func(name string) int {
	ctx, e := w.t.Context(), w.engine
	tag, err := e.TransitHMAC(ctx, w.call(), &engine.TransitHMACRequest{Key: k.Name()})
	w.check(err)
	var data []byte
	if k.Signs {
		signed, err := e.TransitSign(ctx, w.call(), &engine.TransitSignRequest{Key: k.Name()})
		w.check(err)
		data = signed.Data
	} else {
		data = w.transitSealed(engine.TransitRequest{Key: k.Name()}).Data
	}
	return func(name string) (accepted int) {
		if out, _ := e.TransitVerifyHMAC(ctx, w.call(), &engine.TransitHMACRequest{Key: name}, tag.Data); out.Valid {
			accepted++
		}
		out, _ := e.TransitVerify(ctx, w.call(), &engine.TransitSignRequest{Key: name}, data)
		if _, err := w.transitDecrypt(engine.TransitRequest{Key: name, Data: data}); out.Valid || err == nil {
			accepted++
		}
		return accepted
	}
}

func TestReplacedTransitKeysAreRecoverable(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	outputs := map[string]func(string) int{} // by key ID
	for i, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitAES256, entity.TransitEd25519, entity.TransitAES128} {
		w.setSettings(func(s *entity.Settings) { s.ForbidTransitFormat = i == 3 }) // format 4 has the name in its header
		info := w.createTransitKey(engine.TransitKeySpec{Name: "t-key", Type: kind})
		if info.Latest() != 1 || info.Type != string(kind) || info.Properties().DeletionAllowed {
			t.Fatalf("key %d: %+v", i, info)
		}
		for id, accepts := range outputs {
			if accepts("t-key") != 0 || accepts(w.store.View().Tenant(w.tenant).Version(id).Context) != 0 {
				t.Errorf("the deleted version %s is still served", id)
			}
		}
		outputs[info.ActiveKey()] = w.transitOutputs(&info)
		w.deleteTransitKey("t-key")
	}
	current := w.transitOutputs(new(w.createTransitKey(engine.TransitKeySpec{Name: "t-key"})))
	for id, accepts := range outputs {
		v, err := w.engine.CancelDestruction(t.Context(), w.owner(), id, "")
		if w.check(err); accepts(v.Record.Context) != 2 || accepts("t-key") != 0 || current("t-key") != 2 {
			t.Errorf("recovering %s as %s failed, or changed the new key", id, v.Record.Context)
		}
	}
}

func TestErasingTransitKeysFreesQuotas(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	before := w.store.View().VersionCount(w.tenant)
	for range 2 {
		w.createTransitKey(engine.TransitKeySpec{Name: "t-key", Type: entity.TransitEd25519})
		w.deleteTransitKey("t-key")
	}
	wantError(t, second(w.engine.CreateTransitKey(t.Context(), w.call(), engine.TransitKeySpec{Name: "t-other"})), fault.Forbidden, "max-keys")
	w.clock.Add(int64(8 * day))
	w.mustRunTasks()
	if view := w.store.View(); view.VersionCount(w.tenant) != before || view.Tenant(w.tenant).Context("t-key") != nil {
		t.Errorf("%d key versions remain, want %d and no context", view.VersionCount(w.tenant), before)
	}
	w.createTransitKey(engine.TransitKeySpec{Name: "t-other"})
}

func TestRecreatedTransitKeyKeepsRestrictions(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	create := func(kind entity.TransitType) error {
		return second(w.engine.CreateTransitKey(t.Context(), w.call(), engine.TransitKeySpec{Name: "t-key", Type: kind}))
	}
	restricted := *w.createTransitKey(engine.TransitKeySpec{Name: "t-key"}).Context
	restricted.MinimumBits, restricted.Revision = 256, restricted.Revision+1
	w.propose(command.ChangeContext{Context: restricted})
	for _, erased := range []bool{false, true} {
		if w.deleteTransitKey("t-key"); erased {
			w.clock.Add(int64(8 * day))
			w.mustRunTasks()
		}
		w.propose(command.SetContextStatus{Tenant: w.tenant, Name: "t-key", Status: entity.Disabled})
		wantError(t, create(entity.TransitAES256), fault.KeyState, "disabled")
		w.propose(command.SetContextStatus{Tenant: w.tenant, Name: "t-key", Status: entity.Enabled})
		wantError(t, create(entity.TransitAES128), fault.AlgorithmDisallowed, "algorithm policy")
		w.check(create(entity.TransitEd25519))
	}
}

func TestRecoveredTransitKeyKeepsPoliciesAndBudget(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	old := w.createTransitKey(engine.TransitKeySpec{Name: "t-key"})
	accepts := w.transitOutputs(&old)
	w.deleteTransitKey("t-key")
	w.createTransitKey(engine.TransitKeySpec{Name: "t-key"})
	v, err := w.engine.CancelDestruction(t.Context(), w.owner(), old.ActiveKey(), "")
	w.check(err)
	aside := v.Record.Context
	for _, spec := range []engine.PolicySpec{
		{Expression: "false", Contexts: []string{"t-key"}},
		{Expression: "false", Contexts: []string{aside}},
		{Expression: `context.name != "t-key"`},
	} {
		if w.putPolicy(spec); accepts(aside) != 0 {
			t.Errorf("the policy %+v does not apply", spec)
		}
	}
	if w.deletePolicy("p"); accepts(aside) != 2 {
		t.Error("the key is unusable without a policy")
	}
	budget := &entity.Budget{Seconds: 60}
	app := entity.Application{PrefixGrants: []entity.PrefixGrant{{Decrypt: true}, {Prefix: "t-", Encrypt: true, Budget: budget}}}
	if g := app.GrantIn(w.store.View().Tenant(w.tenant).Context(aside)); g.Budget != budget || g.Encrypt {
		t.Errorf("got %+v, want the budget of the former name without its permissions", g)
	}
}

func TestPolicyForErasedTransitKeyIsEditable(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	w.createTransitKey(engine.TransitKeySpec{Name: "t-key"})
	w.deleteTransitKey("t-key")
	spec := engine.PolicySpec{Name: "p", Expression: "true", Contexts: []string{"t-key"}}
	w.putPolicy(spec)
	w.clock.Add(int64(8 * day))
	w.mustRunTasks()
	spec.Expression = "false"
	w.check(second(w.engine.ChangePolicy(t.Context(), w.userCall(w.tenant, entity.Admin), spec)))
	spec.Name = "other"
	if _, err := w.engine.CreatePolicy(t.Context(), w.userCall(w.tenant, entity.Admin), spec); err == nil {
		t.Error("a new policy lists a context that does not exist")
	}
}

func TestPrefixGrantsForKeysSetAside(t *testing.T) {
	t.Parallel()
	aside := (&entity.Context{Name: "t-key"}).AsideName()
	explicit := entity.PatternGrants{Prefixes: []entity.PrefixGrant{{Prefix: "_aside.", Decrypt: true}}}
	for prefix, want := range map[string]bool{"": true, "_": false, "_aside": false, "_aside.": true, aside: true, "t-": false} {
		g := entity.PrefixGrant{Prefix: prefix, Decrypt: true}
		both := explicit.Intersect(entity.PatternGrants{Prefixes: []entity.PrefixGrant{g}})
		if g.Covers(aside) != want || both.Empty() == want || !g.Covers(prefix+"x") {
			t.Errorf("%s: covers the key: %t, want %t; intersection: %+v", g.Pattern(), g.Covers(aside), want, both)
		}
	}
}

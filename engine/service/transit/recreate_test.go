package transit_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/transit"
)

// newOneKeyFixture returns a fixture whose application may create one key, and use the keys that were set aside.
func newOneKeyFixture(t *testing.T) *testbed.Fixture {
	t.Helper()
	w := testbed.New(t)
	var err error
	w.App, err = w.Engine.Applications.CreateApplication(t.Context(), w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "manager", PrefixGrants: []entity.PrefixGrant{
			{Prefix: "_aside.", Encrypt: true, Decrypt: true}, {Prefix: "t-", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 1},
		},
	})
	w.Check(err)
	return w
}

func deleteTransitKey(w *testbed.Fixture, name string) {
	w.T.Helper()
	w.Check(testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{DeletionAllowed: new(true)})))
	w.Check(w.Engine.Transit.DeleteKey(w.T.Context(), w.Call(), name))
}

// transitOutputs uses a key, and returns a function that counts how many of its two outputs another name accepts.
func transitOutputs(w *testbed.Fixture, k *transit.KeyInfo) func(name string) int {
	ctx, e := w.T.Context(), w.Engine
	tag, err := e.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: k.Name()})
	w.Check(err)
	var data []byte
	if k.Signs {
		signed, err := e.Transit.Sign(ctx, w.Call(), &transit.SignRequest{Key: k.Name()})
		w.Check(err)
		data = signed.Data
	} else {
		data = w.TransitSealed(transit.Request{Key: k.Name()}).Data
	}
	return func(name string) (accepted int) {
		if out, _ := e.Transit.VerifyHMAC(ctx, w.Call(), &transit.HMACRequest{Key: name}, tag.Data); out.Valid {
			accepted++
		}
		out, _ := e.Transit.Verify(ctx, w.Call(), &transit.SignRequest{Key: name}, data)
		if _, err := w.TransitDecrypt(transit.Request{Key: name, Data: data}); out.Valid || err == nil {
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
		w.SetSettings(func(s *entity.Settings) { s.ForbidTransitFormat = i == 3 }) // format 4 has the name in its header
		info := w.CreateTransitKey(transit.KeySpec{Name: "t-key", Type: kind})
		if info.Latest() != 1 || info.Type != string(kind) || info.Properties().DeletionAllowed {
			t.Fatalf("key %d: %+v", i, info)
		}
		for id, accepts := range outputs {
			if accepts("t-key") != 0 || accepts(w.Store.View().Tenant(w.Tenant).Version(id).Context) != 0 {
				t.Errorf("the deleted version %s is still served", id)
			}
		}
		outputs[info.ActiveKey()] = transitOutputs(w, &info)
		deleteTransitKey(w, "t-key")
	}
	current := transitOutputs(w, new(w.CreateTransitKey(transit.KeySpec{Name: "t-key"})))
	for id, accepts := range outputs {
		v, err := w.Engine.KeyVersions.CancelDestruction(t.Context(), w.Owner(), id, "")
		if w.Check(err); accepts(v.Record.Context) != 2 || accepts("t-key") != 0 || current("t-key") != 2 {
			t.Errorf("recovering %s as %s failed, or changed the new key", id, v.Record.Context)
		}
	}
}

func TestErasingTransitKeysFreesQuotas(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	before := w.Store.View().VersionCount(w.Tenant)
	for range 2 {
		w.CreateTransitKey(transit.KeySpec{Name: "t-key", Type: entity.TransitEd25519})
		deleteTransitKey(w, "t-key")
	}
	testbed.WantError(t, testbed.Second(w.Engine.Transit.CreateKey(t.Context(), w.Call(), transit.KeySpec{Name: "t-other"})), fault.Forbidden, "max-keys")
	w.Clock.Add(int64(8 * testbed.Day))
	w.MustRunTasks()
	if view := w.Store.View(); view.VersionCount(w.Tenant) != before || view.Tenant(w.Tenant).Context("t-key") != nil {
		t.Errorf("%d key versions remain, want %d and no context", view.VersionCount(w.Tenant), before)
	}
	w.CreateTransitKey(transit.KeySpec{Name: "t-other"})
}

func TestRecreatedTransitKeyKeepsRestrictions(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	create := func(kind entity.TransitType) error {
		return testbed.Second(w.Engine.Transit.CreateKey(t.Context(), w.Call(), transit.KeySpec{Name: "t-key", Type: kind}))
	}
	restricted := *w.CreateTransitKey(transit.KeySpec{Name: "t-key"}).Context
	restricted.MinimumBits, restricted.Revision = 256, restricted.Revision+1
	w.Propose(command.ChangeContext{Context: restricted})
	for _, erased := range []bool{false, true} {
		if deleteTransitKey(w, "t-key"); erased {
			w.Clock.Add(int64(8 * testbed.Day))
			w.MustRunTasks()
		}
		w.Propose(command.SetContextStatus{Tenant: w.Tenant, Name: "t-key", Status: entity.Disabled})
		testbed.WantError(t, create(entity.TransitAES256), fault.KeyState, "disabled")
		w.Propose(command.SetContextStatus{Tenant: w.Tenant, Name: "t-key", Status: entity.Enabled})
		testbed.WantError(t, create(entity.TransitAES128), fault.AlgorithmDisallowed, "algorithm policy")
		w.Check(create(entity.TransitEd25519))
	}
}

func TestRecoveredTransitKeyKeepsPoliciesAndBudget(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	old := w.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	accepts := transitOutputs(w, &old)
	deleteTransitKey(w, "t-key")
	w.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	v, err := w.Engine.KeyVersions.CancelDestruction(t.Context(), w.Owner(), old.ActiveKey(), "")
	w.Check(err)
	aside := v.Record.Context
	for _, spec := range []policies.PolicySpec{
		{Expression: "false", Contexts: []string{"t-key"}},
		{Expression: "false", Contexts: []string{aside}},
		{Expression: `context.name != "t-key"`},
	} {
		if w.PutPolicy(spec); accepts(aside) != 0 {
			t.Errorf("the policy %+v does not apply", spec)
		}
	}
	if w.DeletePolicy("p"); accepts(aside) != 2 {
		t.Error("the key is unusable without a policy")
	}
	budget := &entity.Budget{Seconds: 60}
	app := entity.Application{PrefixGrants: []entity.PrefixGrant{{Decrypt: true}, {Prefix: "t-", Encrypt: true, Budget: budget}}}
	if g := app.GrantIn(w.Store.View().Tenant(w.Tenant).Context(aside)); g.Budget != budget || g.Encrypt {
		t.Errorf("got %+v, want the budget of the former name without its permissions", g)
	}
}

func TestPolicyForErasedTransitKeyIsEditable(t *testing.T) {
	t.Parallel()
	w := newOneKeyFixture(t)
	w.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	deleteTransitKey(w, "t-key")
	spec := policies.PolicySpec{Name: "p", Expression: "true", Contexts: []string{"t-key"}}
	w.PutPolicy(spec)
	w.Clock.Add(int64(8 * testbed.Day))
	w.MustRunTasks()
	spec.Expression = "false"
	w.Check(testbed.Second(w.Engine.Policies.ChangePolicy(t.Context(), w.UserCall(w.Tenant, entity.Admin), spec)))
	spec.Name = "other"
	if _, err := w.Engine.Policies.CreatePolicy(t.Context(), w.UserCall(w.Tenant, entity.Admin), spec); err == nil {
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

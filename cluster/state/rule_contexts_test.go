package state

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// changeOrchard returns a ChangeContext for the context of ten-a. Fields not set by changes keep their values from
// statetest.FullTenant.
func changeOrchard(changes ...func(*command.ChangeContext)) command.ChangeContext {
	c := command.ChangeContext{Context: statetest.NewContext("ten-a", statetest.Orchard, statetest.OrchardKey(1, 2)).Context}
	c.Context.Revision = 1
	for _, change := range changes {
		change(&c)
	}
	return c
}

// withVersion adds version 3 as the new active version.
func withVersion(c *command.ChangeContext) {
	v := statetest.NewVersion("ten-a", statetest.Orchard, 3, statetest.OrchardKey(1, 9))
	c.Version = &v
}

func TestPoliciesRefuse(t *testing.T) {
	with := func(f func(*command.PutPolicy)) command.Command {
		return statetest.Changed(statetest.NewPolicy("ten-a", "fresh"), f)
	}
	const invalid = "policy is not valid"
	assertRejections(t, map[string]rejectionCase{
		"put: no expression":      {with(func(c *command.PutPolicy) { c.Policy.Expression = "" }), fault.Malformed, invalid, nil},
		"put: bad name":           {statetest.NewPolicy("ten-a", "Strong"), fault.Malformed, invalid, nil},
		"put: no status":          {with(func(c *command.PutPolicy) { c.Policy.Status = 0 }), fault.Malformed, invalid, nil},
		"put: zero in tenant":     {statetest.NewPolicy("t\x00", "fresh"), fault.Malformed, invalid, nil},
		"put: no tenant":          {statetest.NewPolicy("ten-z", "fresh"), fault.NotFound, "tenant does not exist", nil},
		"create: used name":       {statetest.NewPolicy("ten-a", statetest.StrongRule), fault.Conflict, "exists already", nil},
		"replace: unknown":        {with(func(c *command.PutPolicy) { c.Create = false }), fault.NotFound, "policy does not exist", nil},
		"replace: one of another": {with(func(c *command.PutPolicy) { c.Create = false }), fault.NotFound, "policy does not exist", []command.Command{statetest.NewPolicy("ten-b", "fresh")}},
		"delete: unknown":         {command.DeletePolicy{Tenant: "ten-a", Name: "none"}, fault.NotFound, "policy does not exist", nil},
		"delete: one of another":  {command.DeletePolicy{Tenant: "ten-a", Name: "fresh"}, fault.NotFound, "policy does not exist", []command.Command{statetest.NewPolicy("ten-b", "fresh")}},
		"delete: twice":           {command.DeletePolicy{Tenant: "ten-a", Name: statetest.StrongRule}, fault.NotFound, "policy does not exist", []command.Command{command.DeletePolicy{Tenant: "ten-a", Name: statetest.StrongRule}}},
	})
}

func TestPoliciesLive(t *testing.T) {
	db := world(t)
	replaced := statetest.NewPolicy("ten-a", statetest.StrongRule)
	replaced.Create, replaced.Policy.Expression, replaced.Policy.CreatedAt, replaced.Policy.UpdatedAt = false, "false", 77, 78
	mustApply(t, db, replaced, statetest.NewPolicy("ten-a", "a-second"))
	p := tenantA(db).Policy(statetest.StrongRule)
	if p.Expression != "false" || p.CreatedAt != 5 || p.UpdatedAt != 78 {
		t.Fatalf("policy: got %+v, want expression false, created at 5, updated at 78", p)
	}
	if list := tenantA(db).Policies(); len(list) != 2 || list[0].Name != "a-second" || NewView(db, 0).Tenant("ten-b").Policy(statetest.StrongRule).Expression == "false" {
		t.Fatalf("policies: got %+v, want 2 with a-second first, and the policy of ten-b unchanged", list)
	}
	mustApply(t, db, command.DeletePolicy{Tenant: "ten-a", Name: statetest.StrongRule})
	if tenantA(db).Policy(statetest.StrongRule) != nil || NewView(db, 0).Tenant("ten-b").Policy(statetest.StrongRule) == nil {
		t.Fatal("the policy stays, or another tenant's went")
	}
}

func TestPoliciesAreBounded(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		for i := 1; i < maxPolicies-1; i++ {
			c := statetest.NewPolicy("ten-a", fmt.Sprintf("p-%d", i))
			put(txn, tablePolicies, &c.Policy)
		}
	})
	again := statetest.NewPolicy("ten-a", "last")
	again.Create = false
	out := applyAll(t, db, statetest.NewPolicy("ten-a", "last"), statetest.NewPolicy("ten-a", "one-more"), statetest.NewPolicy("ten-b", "one-more"), again)
	if out[0].Refused != 0 || out[1].Refused != fault.Conflict || out[2].Refused != 0 || out[3].Refused != 0 {
		t.Fatalf("outcomes: got %+v, want success, Conflict, success, success", out)
	}
}

func TestContextsRefuse(t *testing.T) {
	change := func(f ...func(*command.ChangeContext)) command.Command { return changeOrchard(f...) }
	rename := func(name string) func(*command.ChangeContext) {
		return func(c *command.ChangeContext) { c.Context.Name = name }
	}
	version := func(f func(*keys.Version)) command.Command {
		return change(withVersion, func(c *command.ChangeContext) { f(c.Version) })
	}
	const none, between, material = "context does not exist", "changed in between", "not active and unused"
	closed := statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), func(c *command.CreateContext) { c.Context.MinimumVersion = 2 })
	doomed := func(f func(*keys.Version)) command.Command {
		return statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), func(c *command.CreateContext) { f(&c.Version) })
	}
	assertRejections(t, map[string]rejectionCase{
		"create: closes its version":    {closed, fault.Malformed, "or closes it", nil},
		"create: version due to end":    {doomed(func(v *keys.Version) { v.DestroyAt = 1 }), fault.Malformed, material, nil},
		"create: version ended":         {doomed(func(v *keys.Version) { v.DestroyedAt = 1 }), fault.Malformed, material, nil},
		"create: imported version":      {doomed(func(v *keys.Version) { v.Imported = true }), fault.Malformed, "never imported", nil},
		"create: zero in tenant":        {statetest.NewContext("t\x00", "pear", statetest.KeyID("pear", 9)), fault.Malformed, "no valid id", nil},
		"change: unknown":               {change(rename("pear")), fault.NotFound, none, nil},
		"change: unknown tenant":        {change(func(c *command.ChangeContext) { c.Context.Tenant = "ten-z" }), fault.NotFound, none, nil},
		"change: same revision":         {change(func(c *command.ChangeContext) { c.Context.Revision = 0 }), fault.Conflict, between, nil},
		"change: two later":             {change(func(c *command.ChangeContext) { c.Context.Revision = 2 }), fault.Conflict, between, nil},
		"change: twice":                 {change(), fault.Conflict, between, []command.Command{change()}},
		"change: not valid":             {change(func(c *command.ChangeContext) { c.Context.Enforcement = 9 }), fault.Malformed, "context is not valid", nil},
		"change: other algorithm":       {change(func(c *command.ChangeContext) { c.Context.Algorithm = algs.AES256GCMSIV }), fault.Malformed, "needs a new key version", nil},
		"change: other format":          {change(func(c *command.ChangeContext) { c.Context.Format = 3 }), fault.Malformed, "needs a new key version", nil},
		"change: version, same no":      {version(func(v *keys.Version) { v.Number = 2 }), fault.Conflict, "next number", nil},
		"change: version too high":      {version(func(v *keys.Version) { v.Number = 4 }), fault.Conflict, "next number", nil},
		"change: version of old":        {change(withVersion, func(c *command.ChangeContext) { c.Context.Algorithm = algs.AES256GCMSIV }), fault.Malformed, "another algorithm", nil},
		"change: used version":          {version(func(v *keys.Version) { v.ID = statetest.OrchardKey(1, 1) }), fault.Conflict, "exists already", nil},
		"change: version of ten-b":      {version(func(v *keys.Version) { v.Tenant = "ten-b" }), fault.Malformed, "belongs to something else", nil},
		"change: version without":       {version(func(v *keys.Version) { v.Salt = nil }), fault.Malformed, "salt", nil},
		"change: version due to end":    {version(func(v *keys.Version) { v.DestroyAt = 1 }), fault.Malformed, material, nil},
		"status: unknown":               {command.SetContextStatus{Tenant: "ten-a", Name: "pear", Status: entity.Enabled}, fault.NotFound, none, nil},
		"status: none":                  {command.SetContextStatus{Tenant: "ten-a", Name: statetest.Orchard}, fault.Malformed, "status is unknown", nil},
		"delete: unknown":               {command.DeleteContext{Tenant: "ten-a", Name: "pear"}, fault.NotFound, none, nil},
		"delete: of another tenant":     {command.DeleteContext{Tenant: "ten-a", Name: "pear"}, fault.NotFound, none, []command.Command{statetest.NewContext("ten-b", "pear", statetest.KeyID("pear", 9))}},
		"delete: version not destroyed": {command.DeleteContext{Tenant: "ten-a", Name: statetest.Orchard}, fault.Conflict, "is not destroyed", nil},
	})
}

func TestContextChanges(t *testing.T) {
	db := world(t)
	get := func() entity.Context { return *tenantA(db).Context(statetest.Orchard) }
	before := get()
	edited := func(c *command.ChangeContext) {
		c.Context.Description, c.Context.Enforcement, c.Context.Allowed = "apples", entity.EnforceWarn, []algs.Name{algs.AES256GCM}
		c.Context.MinimumBits, c.Context.QuantumSafe, c.Context.Ciphers, c.Context.Modes = 192, true, []string{"AES"}, []string{"gcm"}
		c.Context.RotationDays, c.Context.RotateAfter, c.Context.SelfService = 90, 1000, true
		c.Context.Layers = &classify.Layers{DataIdentity: classify.DataIdentity{Category: classify.GeneralData, Sensitivity: classify.SensitivityLow}}
	}
	// The command must ignore the fields that it is not allowed to change.
	stays := func(c *command.ChangeContext) {
		c.Context.Derivation, c.Context.Status, c.Context.CreatedAt = entity.Deterministic, entity.Disabled, 1
		c.Context.ActiveKey, c.Context.Versions, c.Context.MinimumVersion = statetest.OrchardKey(1, 1), 9, 9
	}
	mustApply(t, db, changeOrchard(edited, stays))
	want := changeOrchard(edited).Context
	want.Derivation, want.Status, want.CreatedAt = before.Derivation, before.Status, before.CreatedAt
	want.ActiveKey, want.Versions, want.MinimumVersion = before.ActiveKey, before.Versions, before.MinimumVersion
	if !reflect.DeepEqual(get(), want) {
		t.Fatalf("context: got %+v, want %+v", get(), want)
	}
	// Changing the algorithm requires a new version, which replaces the active one.
	mustApply(t, db, changeOrchard(withVersion, func(c *command.ChangeContext) {
		c.Context.Revision, c.Context.Algorithm, c.Version.Algorithm = 2, algs.AES256GCMSIV, algs.AES256GCMSIV
	}))
	c, a := get(), tenantA(db)
	old, next := a.Version(statetest.OrchardKey(1, 2)), a.Version(statetest.OrchardKey(1, 9))
	if c.Algorithm != algs.AES256GCMSIV || c.ActiveKey != next.ID || c.Versions != 3 || c.Revision != 2 || next.State != keys.Active ||
		old.State != keys.Deactivated || old.DeactivatedAt != 3000 {
		t.Fatalf("got context %+v, old version %+v, new version %+v, "+
			"want AES-256-GCM-SIV at revision 2 with 3 versions, the old deactivated at 3000 and the new active", c, old, next)
	}
	mustApply(t, db, command.SetContextStatus{Tenant: "ten-a", Name: statetest.Orchard, Status: entity.Disabled})
	want = c
	want.Status = entity.Disabled
	if !reflect.DeepEqual(get(), want) || NewView(db, 0).Tenant("ten-b").Context(statetest.Orchard).Status != entity.Enabled {
		t.Fatalf("context: got %+v, want %+v and the context of ten-b enabled", get(), want)
	}
	mustApply(t, db, command.SetContextStatus{Tenant: "ten-a", Name: statetest.Orchard, Status: entity.Enabled})
	if get().Status != entity.Enabled {
		t.Fatal("it is not enabled again")
	}
}

// TestChangedContextKeepsSuspension checks that a suspended version stays suspended when it is replaced.
func TestChangedContextKeepsSuspension(t *testing.T) {
	db := world(t)
	mustApply(t, db, changeState(statetest.OrchardKey(1, 2), keys.Suspended), changeOrchard(withVersion))
	if v := tenantA(db).Version(statetest.OrchardKey(1, 2)); v.State != keys.Suspended || v.DeactivatedAt != 0 {
		t.Fatalf("key version: got %+v, want Suspended with DeactivatedAt 0", v)
	}
}

// TestDeleteContextWhenEmpty removes, one at a time, the records that block deletion of the context in
// statetest.FullTenant.
func TestDeleteContextWhenEmpty(t *testing.T) {
	db := world(t)
	remove := command.DeleteContext{Tenant: "ten-a", Name: statetest.Orchard}
	refusedFor := func(text string) {
		t.Helper()
		before := NewView(db, 0).Digest()
		if out := applyAll(t, db, remove)[0]; out.Refused != fault.Conflict || !strings.Contains(out.Detail, text) {
			t.Fatalf("%+v, want %s", out, text)
		}
		if NewView(db, 0).Digest() != before {
			t.Fatal("a refused command changed the state")
		}
	}
	// A second context with its own key and usage must be unaffected.
	mustApply(t, db, statetest.NewContext("ten-a", "orchard-two", statetest.KeyID("orchard-two", 1)), statetest.NewKey("ten-a", "orchard-two", "other", statetest.KeyID("orchard-two", 2)),
		command.MergeUsage{Usage: []keys.Usage{{Key: statetest.KeyID("orchard-two", 1), Tenant: "ten-a", Processed: 1}, {Key: statetest.OrchardKey(1, 3), Tenant: "ten-a", Processed: 1}}})
	for i := range 3 {
		refusedFor("is not destroyed")
		edit(db, func(txn *memdb.Txn) {
			put(txn, tableVersions, first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, i+1)).Destroy(50))
		})
	}
	refusedFor("granted to an application")
	mustApply(t, db, changeGrants())
	refusedFor("keys of an imported deployment")
	edit(db, func(txn *memdb.Txn) {
		dropLegacy(txn, "ten-a", 1)
	})
	// The context of the same name in ten-b does not block the deletion.
	mustApply(t, db, remove)
	a, b := tenantA(db), NewView(db, 0).Tenant("ten-b")
	if a.Context(statetest.Orchard) != nil || a.NamedKey(statetest.Press) != nil || len(a.Versions()) != 2 || a.Usage(statetest.OrchardKey(1, 1)) != nil || a.Usage(statetest.OrchardKey(1, 3)) != nil {
		t.Fatal("something of the context stays")
	}
	if a.Context("orchard-two") == nil || a.NamedKey("other") == nil || a.Usage(statetest.KeyID("orchard-two", 1)) == nil || b.Context(statetest.Orchard) == nil ||
		b.NamedKey(statetest.Press) == nil || len(b.Versions()) != 3 || b.Usage(statetest.OrchardKey(2, 1)) == nil {
		t.Fatal("something of another context went")
	}
}

// TestDeleteContextNextToOthers checks that grants and imported keys of other contexts do not block deletion.
func TestDeleteContextNextToOthers(t *testing.T) {
	db := world(t)
	mustApply(t, db, statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)))
	edit(db, func(txn *memdb.Txn) {
		put(txn, tableVersions, first[keys.Version](txn, tableVersions, indexID, statetest.KeyID("pear", 9)).Destroy(50))
	})
	mustApply(t, db, command.DeleteContext{Tenant: "ten-a", Name: "pear"})
	if tenantA(db).Context("pear") != nil || tenantA(db).Context(statetest.Orchard) == nil {
		t.Fatal("the wrong context went")
	}
}

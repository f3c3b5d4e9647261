package state

import (
	"bytes"
	"fmt"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// In the world state, the issuer of each tenant has the binding "binding-one" with subject "ns:shop:*".

var secondApplication = command.CreateApplication{Application: entity.Application{
	ID: "app-second", Tenant: "ten-a", Name: "second", Status: entity.Enabled,
}}

func bindSecond(name, subject string, claims ...entity.ClaimCondition) command.CreateBinding {
	c := statetest.NewBinding("ten-a", name, subject)
	c.Binding.Application, c.Binding.Claims = "app-second", claims
	return c
}

func TestWorkloadRejections(t *testing.T) {
	issuer := func(name, audience string) command.Command {
		c := statetest.NewIssuer("ten-a")
		c.Issuer.ID, c.Issuer.Name, c.Issuer.Audience = "issuer-new", name, audience
		return c
	}
	binding := func(edit func(*entity.WorkloadBinding)) command.Command {
		c := statetest.NewBinding("ten-a", "new", "other")
		edit(&c.Binding)
		return c
	}
	second := []command.Command{secondApplication}
	var full []command.Command
	for i := range entity.BindingsMax - 1 {
		full = append(full, statetest.NewBinding("ten-a", fmt.Sprint(i), fmt.Sprint(i)))
	}
	assertRejections(t, map[string]rejectionCase{
		"name in use":               {issuer("k8s", "new"), fault.Conflict, "name", nil},
		"another tenant's audience": {issuer("new", "ten-b"), fault.Conflict, "audience", nil},
		"shared before version 6":   {issuer("new", "ten-a"), fault.Conflict, "already in use", nil},
		"no audience":               {issuer("new", ""), fault.Malformed, "not valid", nil},
		"keys of another tenant's issuer": {
			command.SetIssuerKeys{Tenant: "ten-a", Issuer: "issuer-ten-b"}, fault.NotFound, "issuer", nil,
		},
		"delete another tenant's issuer": {
			command.DeleteIssuer{Tenant: "ten-a", Issuer: "issuer-ten-b"}, fault.NotFound, "issuer", nil,
		},
		"bind another tenant's issuer": {
			binding(func(b *entity.WorkloadBinding) { b.Issuer = "issuer-ten-b" }), fault.NotFound, "issuer", nil,
		},
		"bind another tenant's application": {
			binding(func(b *entity.WorkloadBinding) { b.Application = statetest.AppID("ten-b") }),
			fault.NotFound, "application", nil,
		},
		"any subject":       {statetest.NewBinding("ten-a", "new", "*"), fault.Malformed, "not valid", nil},
		"duplicate binding": {statetest.NewBinding("ten-a", "new", "ns:shop:*"), fault.Conflict, "exists", nil},
		"too many bindings": {statetest.NewBinding("ten-a", "new", "other"), fault.Conflict, "too many", full},
		"narrower subject":  {bindSecond("new", "ns:shop:api"), fault.Conflict, "overlaps", second},
		"wider subject":     {bindSecond("new", "ns:*"), fault.Conflict, "overlaps", second},
		"claim on one side": {
			bindSecond("new", "ns:shop:*", entity.ClaimCondition{Pointer: "/a", Value: "1"}),
			fault.Conflict, "overlaps", second,
		},
	})

	production := statetest.NewBinding("ten-a", "production", "ci")
	production.Binding.Claims = []entity.ClaimCondition{{Pointer: "/env", Value: "production"}}
	mustApply(t, world(t), secondApplication, bindSecond("sibling", "ns:shop2:*"), production,
		bindSecond("test", "ci", entity.ClaimCondition{Pointer: "/env", Value: "test"}))
}

func TestContainUserRemovesBindings(t *testing.T) {
	db, user := world(t), statetest.UserID("ten-a", 9)
	binding := statetest.NewBinding("ten-a", "by-user", "other")
	binding.Binding.CreatedBy = user
	mustApply(t, db, statetest.User("ten-a", 9, entity.Admin), binding,
		command.ContainUser{Tenant: "ten-a", User: user, NotBefore: 100})
	if left := NewView(db, 0).Tenant("ten-a").IssuerBindings("issuer-ten-a"); len(left) != 1 || left[0].CreatedBy != "" {
		t.Errorf("remaining bindings: %+v", left)
	}
}

func TestRestoreOfWorkloads(t *testing.T) {
	before, after := restoredOnto(t, 5000)
	for _, table := range []string{tableIssuers, tableBindings} {
		if a := encodedTable(before, table); len(a) == 0 || !bytes.Equal(a, encodedTable(after, table)) {
			t.Errorf("a new cluster did not get table %s", table)
		}
	}

	_, records := backedUp(t)
	backup, err := ReadBackup(bytes.NewReader(records), nil)
	if err != nil {
		t.Fatal(err)
	}
	newKeys := []entity.IssuerKey{{ID: "k2", PublicKey: statetest.Fill(44, 2)}}
	for name, revocation := range map[string]command.Command{
		"binding":     command.DeleteBinding{Tenant: "ten-a", Binding: "binding-one"},
		"issuer":      command.DeleteIssuer{Tenant: "ten-a", Issuer: "issuer-ten-a"},
		"key":         command.SetIssuerKeys{Tenant: "ten-a", Issuer: "issuer-ten-a", Keys: newKeys},
		"application": command.DeleteApplication{Tenant: "ten-a", Application: statetest.AppID("ten-a")},
	} {
		db := world(t)
		mustApply(t, db, revocation)
		current := NewView(db, 99)
		restored := mustRestore(backup, current, 5000)
		for _, table := range []string{tableIssuers, tableBindings} {
			if !bytes.Equal(encodedContents(current, table), encodedContents(restored, table)) {
				t.Errorf("after removing the %s, a restore changed table %s", name, table)
			}
		}
	}

	// A tenant of the new cluster already uses the audience of ten-a.
	db, taken := New(), statetest.NewIssuer("ten-new")
	taken.Issuer.Audience = "ten-a"
	cluster := statetest.NewCluster()
	cluster.Cluster.ID = "cls_new"
	applyAll(t, db, cluster, statetest.NewTenant("ten-new"), taken)
	tenant := mustRestore(backup, NewView(db, 3), 5000).Tenant("ten-a")
	if tenant.Issuer("issuer-ten-a") != nil || tenant.Binding("binding-one") != nil {
		t.Error("the restore took over an audience")
	}
}

func TestIssuersShareAnAudienceButNoKey(t *testing.T) {
	db := finalized(NewView(world(t), 0))
	edit(db, func(txn *memdb.Txn) { setProtocolVersion(txn, 6) })
	keys := func(n byte) []entity.IssuerKey {
		return []entity.IssuerKey{{ID: "other", PublicKey: statetest.Fill(44, n)}}
	}
	create := func(tenant string, keys []entity.IssuerKey) command.Command {
		c := statetest.NewIssuer(tenant)
		c.Issuer.ID, c.Issuer.Name, c.Issuer.Audience, c.Issuer.Keys = "staging", "staging", "ten-a", keys
		return c
	}
	set := func(issuer string, keys []entity.IssuerKey) command.Command {
		return command.SetIssuerKeys{Tenant: "ten-a", Issuer: issuer, Keys: keys}
	}
	for i, step := range []struct {
		command command.Command
		want    command.Outcome
	}{
		{create("ten-b", keys(2)), audienceInUse},
		{create("ten-a", keys(1)), issuerKeyInUse},
		{create("ten-a", nil), issuerKeyInUse},
		{set("issuer-ten-a", nil), accepted},
		{create("ten-a", keys(2)), issuerKeyInUse},
		{set("issuer-ten-a", keys(1)), accepted},
		{create("ten-a", keys(2)), accepted},
		{set("issuer-ten-a", append(keys(1), keys(2)...)), issuerKeyInUse},
		{set("staging", nil), issuerKeyInUse},
		{set("staging", keys(3)), accepted},
		{set("issuer-ten-a", keys(2)), accepted},
	} {
		if got := applyAll(t, db, step.command)[0]; got.Detail != step.want.Detail {
			t.Errorf("step %d: got %q, want %q", i, got.Detail, step.want.Detail)
		}
	}
}

package state

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func requireEnrollmentApproval(db *memdb.MemDB) command.ChangeSettings {
	revision := tenantA(db).Record().EffectiveSettings().Revision
	return statetest.Settings(revision+1, statetest.Rule(entity.ActionEnrollKMIPClient, 1))
}

func TestEnrollmentApprovalNeedsVersion5(t *testing.T) {
	db := secretWorld(t, 0)
	if out := applyAll(t, db, requireEnrollmentApproval(db))[0]; out.Detail != "the settings are not valid" {
		t.Errorf("the outcome %+v differs from that of the previous release", out)
	}
}

func TestInvariant17NoCommandGivesAccessToAKMIPStoreWithoutApproval(t *testing.T) {
	array := enrollArray.(command.EnrollKMIPClient).Application
	second := enrollment(func(c *command.EnrollKMIPClient) {
		c.Store, c.Application.ID, c.Application.Name, c.Application.Certificate = nil, "app-2", "app-2", statetest.Fill(32, 71)
	}).(command.EnrollKMIPClient)
	grant := func(id string, grants ...entity.SecretGrant) command.Command {
		return command.ChangeApplication{Tenant: "ten-a", Application: id, Patterns: &entity.PatternGrants{Secrets: grants}}
	}
	key := func(id string, certificate byte) command.Command {
		return command.SetApplicationKey{Tenant: "ten-a", Application: id, KeyID: "next", Certificate: statetest.Fill(32, certificate)}
	}
	status := func(id string, s entity.Status) command.Command {
		return command.SetApplicationStatus{Tenant: "ten-a", Application: id, Status: s}
	}
	write := entity.SecretGrant{Store: "array", Path: "*", Read: true, Write: true}
	cases := map[string]struct {
		gains    bool
		commands []command.Command // only the last may be rejected
	}{
		"enroll":              {true, []command.Command{second}},
		"create with a grant": {true, []command.Command{command.CreateApplication{Application: second.Application}}},
		"add a grant":         {true, []command.Command{grant("app-plain", array.SecretGrants...)}},
		"widen a grant":       {true, []command.Command{grant(array.ID, write)}},
		"replace the key":     {true, []command.Command{key(array.ID, 72)}},
		"enable":              {true, []command.Command{status(array.ID, entity.Disabled), status(array.ID, entity.Enabled)}},
		"enroll in a new store": {false, []command.Command{enrollment(func(c *command.EnrollKMIPClient) {
			c.Application = second.Application
			c.Store.Name, c.Application.SecretGrants = "new", []entity.SecretGrant{{Store: "new", Path: "*", Read: true}}
		})}},
		"keep and remove a grant": {false, []command.Command{grant(array.ID, array.SecretGrants...), grant(array.ID)}},
		"keep the key":            {false, []command.Command{key(array.ID, 70), renewal(70)}},
		"another application": {false, []command.Command{
			grant("app-plain", entity.SecretGrant{Store: statetest.Cellar, Path: "*", Read: true}), key("app-plain", 73),
			status("app-plain", entity.Disabled), status("app-plain", entity.Enabled),
		}},
	}
	tested := map[reflect.Type]bool{}
	for name, c := range cases {
		for _, required := range []bool{false, true} {
			db := finalized(NewView(secretWorld(t, 0), 0))
			mustApply(t, db, enrollArray, statetest.NewApplication("ten-a", "app-plain"))
			if required {
				mustApply(t, db, requireEnrollmentApproval(db))
			}
			last := c.commands[len(c.commands)-1]
			mustApply(t, db, c.commands[:len(c.commands)-1]...)
			before := NewView(db, 0).Digest()
			out := applyAll(t, db, last)[0]
			if rejected := out.Refused != 0; rejected != (required && c.gains) ||
				rejected && (!strings.Contains(out.Detail, "approv") || NewView(db, 0).Digest() != before) {
				t.Errorf("%s, approval required: %t: %+v", name, required, out)
			}
			tested[reflect.TypeOf(last)] = true
		}
	}
	// These revoke access, or concern credentials that the KMIP port does not accept.
	harmless := strings.Fields(`AddClientKey ContainApplication DeleteApplication GuardedApplication RemoveClientKey
		RevokeApplicationTokens RenewOpaqueToken RevokeOpaqueToken RevokeRefresh RevokeAccess`)
	for _, kind := range command.Kinds() {
		if _, ok := kind.FieldByName("Application"); ok && !tested[kind] && !slices.Contains(harmless, kind.Name()) {
			t.Errorf("%s changes an application; call checkEnrollment and add a case, or list it as harmless", kind.Name())
		}
	}
}

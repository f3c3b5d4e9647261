package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestDeveloperDoesNotUndoAnAdministrator checks that an application's creator cannot restore access that an
// administrator revoked.
func TestDeveloperDoesNotUndoAnAdministrator(t *testing.T) {
	id := statetest.AppID("ten-a")
	before := statetest.NewApplication("ten-a", id, statetest.Orchard).Application.Grants
	status := func(s entity.Status) command.Command {
		return command.SetApplicationStatus{Tenant: "ten-a", Application: id, Status: s}
	}
	grants := func(before, after []entity.Grant) command.Command {
		return command.ChangeApplication{Tenant: "ten-a", Application: id, Before: before, Grants: after}
	}
	less := []entity.Grant{{Context: statetest.Orchard, Encrypt: true}}
	deletion := command.DeleteApplication{Tenant: "ten-a", Application: id}
	contained := command.ContainApplication{Tenant: "ten-a", Application: id, NotBefore: 200, Disable: true}
	for name, c := range map[string]struct {
		first []command.Command // by an administrator
		then  command.Command   // by the creator
		want  fault.Kind
	}{
		"enable after a disable":             {[]command.Command{status(entity.Disabled)}, status(entity.Enabled), fault.Forbidden},
		"enable after an incident":           {[]command.Command{contained}, status(entity.Enabled), fault.Forbidden},
		"enable after it was enabled":        {[]command.Command{status(entity.Disabled), status(entity.Enabled)}, status(entity.Enabled), 0},
		"delete a disabled one":              {[]command.Command{status(entity.Disabled)}, deletion, fault.Forbidden},
		"grant again":                        {[]command.Command{grants(before, nil)}, grants(nil, before), fault.Forbidden},
		"grant a part again":                 {[]command.Command{grants(before, nil)}, grants(nil, less), fault.Forbidden},
		"grant again what was narrowed":      {[]command.Command{grants(before, less)}, grants(less, before), fault.Forbidden},
		"keep what was narrowed":             {[]command.Command{grants(before, less)}, grants(less, less), 0},
		"delete one that lost a grant":       {[]command.Command{grants(before, nil)}, deletion, fault.Forbidden},
		"grant what was given back":          {[]command.Command{grants(before, nil), grants(nil, before)}, grants(before, before), 0},
		"delete one that nothing was taken":  {nil, deletion, 0},
		"disable once more, and then enable": {[]command.Command{status(entity.Disabled)}, status(entity.Disabled), 0},
	} {
		t.Run(name, func(t *testing.T) {
			db := finalizedWorld(t)
			edit(db, func(txn *memdb.Txn) {
				for _, ctx := range tenantA(db).Contexts() {
					amend(txn, tableContexts, ctx, func(n *entity.Context) { n.SelfService = true })
				}
			})
			developer := statetest.UserID("ten-a", 4)
			mustApply(t, db, command.SetUserRoles{Tenant: "ten-a", User: developer, Roles: []entity.Role{entity.Developer}})
			session := statetest.NewSession("ten-a", developer, 0, 10, statetest.ExpiryTime)
			session.Session.Hash = statetest.CodeHash(1, 11)
			mustApply(t, db, session)
			for _, c := range c.first {
				mustApply(t, db, statetest.ByOwner(c))
			}
			by := func(c command.Command) command.Command {
				return statetest.ByOwner(c, func(g *command.Guarded) { g.User, g.Session, g.Revision = developer, statetest.CodeHash(1, 11), 1 })
			}
			if out := applyAll(t, db, by(c.then))[0]; out.Refused != c.want {
				t.Fatalf("%+v, want %s", out, c.want.Code())
			}
			if name == "disable once more, and then enable" {
				if out := applyAll(t, db, by(status(entity.Enabled)))[0]; out.Refused != fault.Forbidden {
					t.Fatalf("outcome: got %+v, want Forbidden", out)
				}
			}
		})
	}
}

// TestOldClustersKeepPendingGrants checks that, until protocol version 3 is finalized, the state matches what the
// previous release produces.
func TestOldClustersKeepPendingGrants(t *testing.T) {
	db := world(t)
	before := NewView(db, 0).Invitation(statetest.CodeHash(1, 3))
	mustApply(t, db, statetest.ByOwner(command.SetApplicationStatus{Tenant: "ten-a", Application: statetest.AppID("ten-a"), Status: entity.Disabled}),
		command.EndSessions{Tenant: "ten-a", User: statetest.UserID("ten-a", 1)})
	if before == nil || NewView(db, 0).Invitation(statetest.CodeHash(1, 3)) == nil || NewView(db, 0).Application(statetest.AppID("ten-a")).DisabledByAdmin {
		t.Fatal("the state is not what the released program makes")
	}
}

// TestContainANodeThatWasRemoved checks that containing an already removed node still revokes the credentials that it
// may have seen.
func TestContainANodeThatWasRemoved(t *testing.T) {
	db := worldWithPendingGrants(t)
	mustApply(t, db, command.RemoveMember{ID: statetest.JoinNodeID(4), At: 140})
	if !residualPermissions["session"](db) {
		t.Fatal("the removal alone ends sessions")
	}
	mustApply(t, db, command.ContainNode{Member: statetest.JoinNodeID(4), At: 150})
	if residualPermissions["session"](db) || residualPermissions["invitation"](db) {
		t.Error("sessions and invitations are left")
	}
}

func TestRevokeAccessToken(t *testing.T) {
	revoke := func(b byte, at, until int64) command.RevokeAccess {
		return command.RevokeAccess{At: at, Token: entity.RevokedToken{
			Token: [32]byte{b, byte(at), byte(at >> 8)}, Tenant: "ten-a", Application: statetest.AppID("ten-a"), ExpiresAt: until,
		}}
	}
	assertRejections(t, map[string]rejectionCase{
		"unknown application": {statetest.Changed(revoke(2, 5, 50), func(c *command.RevokeAccess) { c.Token.Application = "none" }), fault.NotFound, "does not exist", nil},
		"of another tenant":   {statetest.Changed(revoke(2, 5, 50), func(c *command.RevokeAccess) { c.Token.Tenant = "ten-b" }), fault.NotFound, "does not exist", nil},
		"no token":            {statetest.Changed(revoke(2, 5, 50), func(c *command.RevokeAccess) { c.Token.Token = [32]byte{} }), fault.Malformed, "not valid", nil},
		"for too long":        {revoke(2, 5, 5+entity.MaxAccessTokenLifetime+1), fault.Malformed, "not valid", nil},
	})
	db := world(t)
	var full []command.Command
	for at := range int64(maxRevoked - 1) { // one already exists
		full = append(full, revoke(2, at+1, 5000))
	}
	mustApply(t, db, full...)
	if !NewView(db, 0).AccessRevoked(full[3].(command.RevokeAccess).Token.Token, "") || NewView(db, 0).AccessRevoked([32]byte{7}, statetest.FamilyID("ten-a")) {
		t.Fatal("another token was ended than the one that was named")
	}
	if out := applyAll(t, db, revoke(3, 10, 5000))[0]; out.Refused != fault.RateLimited {
		t.Fatalf("outcome: got %+v, want RateLimited", out)
	}
	mustApply(t, db, full[0], revoke(3, 5000, 6000)) // a duplicate, then a new one after the others have expired
	if n := len(all[entity.RevokedToken](db.Txn(false), tableRevoked, indexOwner, statetest.AppID("ten-a"))); n != 2 {
		t.Fatalf("%d are kept", n)
	}
	mustApply(t, db, command.RevokeRefresh{Tenant: "ten-a", Family: statetest.FamilyID("ten-a")})
	if !NewView(db, 0).AccessRevoked([32]byte{7}, statetest.FamilyID("ten-a")) {
		t.Fatal("an access token outlives the refresh token that it came from")
	}
}

func TestContainUserHandsOver(t *testing.T) {
	db := finalizedWorld(t)
	one, three := statetest.UserID("ten-a", 1), statetest.UserID("ten-a", 3)
	mustApply(t, db, command.ContainUser{Tenant: "ten-a", User: one, Left: true, NotBefore: 300, Heir: three})
	a, u := NewView(db, 0).Application(statetest.AppID("ten-a")), tenantA(db).User(one)
	if a.CreatedBy != three || a.NotBefore != 300 || NewView(db, 0).RefreshFamily(statetest.FamilyID("ten-a")) != nil {
		t.Fatalf("application: got %+v, want the heir as creator, NotBefore 300 and no refresh family", a)
	}
	if u.Status != entity.Disabled || u.Password != "" {
		t.Fatalf("user: got %+v, want Disabled without a password hash", u)
	}
	assertRejections(t, map[string]rejectionCase{
		"unknown":    {command.ContainUser{Tenant: "ten-a", User: "none"}, fault.NotFound, "does not exist", nil},
		"last owner": {command.ContainUser{Tenant: "ten-a", User: one}, fault.Conflict, "no owner left", []command.Command{deletionOf(2)}},
		"to himself": {command.ContainUser{Tenant: "ten-a", User: one, Heir: one}, fault.Conflict, "the same person", nil},
		"to nobody":  {command.ContainUser{Tenant: "ten-a", User: one, Heir: "none"}, fault.Conflict, "no enabled user", nil},
	})
}

package state

import (
	"reflect"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

var orchardGrant = []entity.Grant{{Context: statetest.Orchard, Encrypt: true, Decrypt: true}}

func changeGrants(grants ...entity.Grant) command.ChangeApplication {
	return command.ChangeApplication{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), Team: "cider", Description: "presses", Grants: grants, Before: orchardGrant,
	}
}

func newAppKey(kid string) command.SetApplicationKey {
	return command.SetApplicationKey{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), KeyID: kid, PublicKey: statetest.Fill(32, 8), SealedKey: statetest.Fill(93, 8), Certificate: statetest.Fill(32, 8),
	}
}

func TestApplicationsRefuse(t *testing.T) {
	testenv.Sequential(t)
	fresh := statetest.NewApplication("ten-a", "app-new", statetest.Orchard)
	owned := func(name, environment string) command.CreateApplication {
		c := fresh
		c.Application.Name, c.Application.CreatedBy, c.Application.Environment = name, statetest.UserID("ten-a", 1), environment
		return c
	}
	with := func(f func(*entity.Application)) command.Command {
		return statetest.Changed(fresh, func(c *command.CreateApplication) { f(&c.Application) })
	}
	budget := func(b *entity.Budget) entity.Grant {
		return entity.Grant{Context: statetest.Orchard, Decrypt: true, Budget: b}
	}
	key := func(f func(*command.SetApplicationKey)) command.Command {
		return statetest.Changed(newAppKey("kid-2"), f)
	}
	const unknown = "application does not exist"
	assertRejections(t, map[string]rejectionCase{
		"create: maker with a zero byte": {with(func(a *entity.Application) { a.CreatedBy = "u\x00" }), fault.Malformed, "no valid maker", nil},
		"create: environment with one":   {owned("fresh", "e\x00"), fault.Malformed, "no valid maker or environment", nil},
		"create: same of one maker":      {owned("name of "+statetest.AppID("ten-a"), "production"), fault.Conflict, "has an application with this name", nil},
		"create: no name":                {with(func(a *entity.Application) { a.Name = "" }), fault.Malformed, "no valid id or name", nil},
		"create: short certificate":      {with(func(a *entity.Application) { a.Certificate = statetest.Fill(31, 1) }), fault.Malformed, "key or certificate is not valid", nil},
		"create: used certificate":       {with(func(a *entity.Application) { a.Certificate = statetest.Fill(32, 1) }), fault.Conflict, "has this certificate's key", nil},
		"create: certificate of ten-b":   {with(func(a *entity.Application) { a.Certificate = statetest.Fill(32, 2) }), fault.Conflict, "has this certificate's key", nil},
		"create: short public key":       {with(func(a *entity.Application) { a.PublicKey = statetest.Fill(31, 1) }), fault.Malformed, "key or certificate is not valid", nil},
		"create: bad budget":             {with(func(a *entity.Application) { a.Grants = []entity.Grant{budget(&entity.Budget{})} }), fault.Malformed, "budget of a grant", nil},
		"create: tenant with zero byte":  {with(func(a *entity.Application) { a.Tenant = "t\x00" }), fault.NotFound, "tenant does not exist", nil},

		"change: unknown":  {statetest.Changed(changeGrants(), func(c *command.ChangeApplication) { c.Application = "app-none" }), fault.NotFound, unknown, nil},
		"change: of ten-b": {statetest.Changed(changeGrants(), func(c *command.ChangeApplication) { c.Application = statetest.AppID("ten-b") }), fault.NotFound, unknown, nil},
		"change: by ten-b": {statetest.Changed(changeGrants(), func(c *command.ChangeApplication) { c.Tenant = "ten-b" }), fault.NotFound, unknown, nil},
		"change: twice":    {changeGrants(), fault.Conflict, "changed in between", []command.Command{changeGrants()}},
		"change: other rights": {statetest.Changed(changeGrants(), func(c *command.ChangeApplication) {
			c.Before = []entity.Grant{{Context: statetest.Orchard, Encrypt: true}}
		}), fault.Conflict, "changed in between", nil},
		"change: other context": {statetest.Changed(changeGrants(), func(c *command.ChangeApplication) {
			c.Before = []entity.Grant{{Context: "pear", Encrypt: true, Decrypt: true}}
		}), fault.Conflict, "changed in between", nil},
		"change: budget now": {statetest.Changed(changeGrants(), func(c *command.ChangeApplication) {
			c.Before = []entity.Grant{{Context: statetest.Orchard, Encrypt: true, Decrypt: true, Budget: &entity.Budget{Seconds: 1}}}
		}), fault.Conflict, "changed in between", nil},
		"change: no such context": {changeGrants(entity.Grant{Context: "pear"}), fault.NotFound, "granted context does not exist", nil},
		"change: zero byte":       {changeGrants(entity.Grant{Context: "p\x00"}), fault.NotFound, "granted context does not exist", nil},
		"change: granted twice":   {changeGrants(orchardGrant[0], orchardGrant[0]), fault.Malformed, "granted twice", nil},
		"change: bad budget":      {changeGrants(budget(&entity.Budget{Records: 1})), fault.Malformed, "budget of a grant", nil},

		"status: unknown":  {command.SetApplicationStatus{Tenant: "ten-a", Application: "app-none", Status: entity.Enabled}, fault.NotFound, unknown, nil},
		"status: of ten-b": {command.SetApplicationStatus{Tenant: "ten-a", Application: statetest.AppID("ten-b"), Status: entity.Enabled}, fault.NotFound, unknown, nil},
		"status: none":     {command.SetApplicationStatus{Tenant: "ten-a", Application: statetest.AppID("ten-a")}, fault.Malformed, "status is unknown", nil},

		"key: unknown":             {key(func(c *command.SetApplicationKey) { c.Application = "app-none" }), fault.NotFound, unknown, nil},
		"key: of ten-b":            {key(func(c *command.SetApplicationKey) { c.Application = statetest.AppID("ten-b") }), fault.NotFound, unknown, nil},
		"key: no id":               {newAppKey(""), fault.Malformed, "no new id", nil},
		"key: the same id":         {newAppKey("kid"), fault.Malformed, "no new id", nil},
		"key: short":               {key(func(c *command.SetApplicationKey) { c.PublicKey = statetest.Fill(31, 1) }), fault.Malformed, "key or certificate is not valid", nil},
		"key: short certificate":   {key(func(c *command.SetApplicationKey) { c.Certificate = statetest.Fill(33, 1) }), fault.Malformed, "key or certificate is not valid", nil},
		"key: neither":             {key(func(c *command.SetApplicationKey) { c.PublicKey, c.Certificate = nil, nil }), fault.Malformed, "neither a key nor a certificate", nil},
		"key: another certificate": {key(func(c *command.SetApplicationKey) { c.Certificate = statetest.Fill(32, 2) }), fault.Conflict, "has this certificate's key", nil},

		"revoke: unknown":  {command.RevokeApplicationTokens{Tenant: "ten-a", Application: "app-none", NotBefore: 1}, fault.NotFound, unknown, nil},
		"revoke: of ten-b": {command.RevokeApplicationTokens{Tenant: "ten-a", Application: statetest.AppID("ten-b"), NotBefore: 1}, fault.NotFound, unknown, nil},
		"revoke: no time":  {command.RevokeApplicationTokens{Tenant: "ten-a", Application: statetest.AppID("ten-a")}, fault.Malformed, "no valid time", nil},

		"delete: unknown":  {command.DeleteApplication{Tenant: "ten-a", Application: "app-none"}, fault.NotFound, unknown, nil},
		"delete: of ten-b": {command.DeleteApplication{Tenant: "ten-a", Application: statetest.AppID("ten-b")}, fault.NotFound, unknown, nil},
		"delete: twice": {
			command.DeleteApplication{Tenant: "ten-a", Application: statetest.AppID("ten-a")}, fault.NotFound, unknown,
			[]command.Command{command.DeleteApplication{Tenant: "ten-a", Application: statetest.AppID("ten-a")}},
		},
	})
}

// TestApplicationNames checks that application names are unique per creator and environment.
func TestApplicationNames(t *testing.T) {
	same := func(id, creator, environment string) command.CreateApplication {
		c := statetest.NewApplication("ten-a", id)
		c.Application.Name, c.Application.CreatedBy, c.Application.Environment = "name of "+statetest.AppID("ten-a"), creator, environment
		return c
	}
	db := world(t)
	mustApply(t, db, same("app-2", statetest.UserID("ten-a", 1), "test"), same("app-3", statetest.UserID("ten-a", 2), "production"),
		same("app-4", "", ""), same("app-5", "", ""), same("app-6", statetest.UserID("ten-a", 1), ""))
	a := tenantA(db)
	for _, c := range []struct{ id, creator, environment string }{
		{statetest.AppID("ten-a"), statetest.UserID("ten-a", 1), "production"}, {"app-2", statetest.UserID("ten-a", 1), "test"}, {"app-3", statetest.UserID("ten-a", 2), "production"},
		{"app-6", statetest.UserID("ten-a", 1), ""},
	} {
		if found := a.ApplicationOf(c.creator, "name of "+statetest.AppID("ten-a"), c.environment); found == nil || found.ID != c.id {
			t.Errorf("%v: found %+v", c, found)
		}
	}
}

// TestApplicationWithoutAKey checks that an application without a key can be looked up by its certificate.
func TestApplicationWithoutAKey(t *testing.T) {
	c := statetest.NewApplication("ten-a", "app-2")
	c.Application.PublicKey, c.Application.Certificate = nil, statetest.Fill(32, 9)
	db := world(t)
	mustApply(t, db, c)
	if a := NewView(db, 0).ApplicationByCertificate([32]byte(statetest.Fill(32, 9))); a == nil || a.ID != "app-2" {
		t.Fatalf("ApplicationByCertificate: got %+v, want app-2", a)
	}
}

func TestApplicationChanges(t *testing.T) {
	db := world(t)
	app := func() *entity.Application { return tenantA(db).Application(statetest.AppID("ten-a")) }
	first := *app()
	granted := []entity.Grant{{Context: statetest.Orchard, Decrypt: true, Compromised: true, Budget: &entity.Budget{Records: 5, Seconds: 60}}}
	mustApply(t, db, changeGrants(granted...))
	want := first
	want.Team, want.Description, want.Grants = "cider", "presses", granted
	if !reflect.DeepEqual(*app(), want) {
		t.Fatalf("application: got %+v, want %+v", app(), want)
	}
	// Budgets are compared by value. The change removes all grants.
	mustApply(t, db, statetest.Changed(changeGrants(), func(c *command.ChangeApplication) {
		c.Before = []entity.Grant{{Context: statetest.Orchard, Decrypt: true, Compromised: true, Budget: &entity.Budget{Records: 5, Seconds: 60}}}
	}))
	if len(app().Grants) != 0 {
		t.Fatalf("application: got %+v, want no grants", app())
	}
	if out := applyAll(t, db, statetest.Changed(changeGrants(), func(c *command.ChangeApplication) { c.Before = granted }))[0]; out.Refused != fault.Conflict {
		t.Fatalf("change with stale grants: got %+v, want Conflict", out)
	}
	two := []entity.Grant{{Context: statetest.Orchard, Encrypt: true}, {Context: "pear", Decrypt: true}}
	mustApply(t, db, statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), statetest.Changed(changeGrants(two...), func(c *command.ChangeApplication) { c.Before = nil }))
	if !reflect.DeepEqual(app().Grants, two) {
		t.Fatalf("application: got %+v, want grants %+v", app(), two)
	}
	mustApply(t, db, command.SetApplicationStatus{Tenant: "ten-a", Application: statetest.AppID("ten-a"), Status: entity.Disabled})
	if app().Status != entity.Disabled || NewView(db, 0).RefreshFamily(statetest.FamilyID("ten-a")) == nil {
		t.Fatalf("application: got %+v, want Disabled with its refresh family kept", app())
	}
}

// TestApplicationBudgetsCompare checks that grants that differ only in their budget are not equal.
func TestApplicationBudgetsCompare(t *testing.T) {
	budget := func(n uint64) []entity.Grant {
		return []entity.Grant{{Context: statetest.Orchard, Budget: &entity.Budget{Records: n, Seconds: 1}}}
	}
	if !sameGrants(budget(1), budget(1)) || sameGrants(budget(1), budget(2)) || sameGrants(budget(1), []entity.Grant{{Context: statetest.Orchard}}) {
		t.Fatal("budgets are compared wrongly")
	}
}

// TestApplicationTokenRevocation checks that replacing an application's key, revoking its tokens or deleting it revokes
// only that application's refresh token families.
func TestApplicationTokenRevocation(t *testing.T) {
	id := statetest.AppID("ten-a")
	for name, c := range map[string]struct {
		command command.Command
		holds   func(*entity.Application) bool
	}{
		"key": {newAppKey("kid-2"), func(a *entity.Application) bool {
			return a.KeyID == "kid-2" && reflect.DeepEqual([][]byte{a.PublicKey, a.SealedKey, a.Certificate}, [][]byte{statetest.Fill(32, 8), statetest.Fill(93, 8), statetest.Fill(32, 8)})
		}},
		"certificate alone, the same": {
			command.SetApplicationKey{Tenant: "ten-a", Application: id, KeyID: "kid-2", Certificate: statetest.Fill(32, 1)},
			func(a *entity.Application) bool {
				return len(a.PublicKey) == 0 && len(a.SealedKey) == 0 && len(a.Certificate) == 32
			},
		},
		"key alone": {
			command.SetApplicationKey{Tenant: "ten-a", Application: id, KeyID: "kid-2", PublicKey: statetest.Fill(32, 9)},
			func(a *entity.Application) bool { return len(a.Certificate) == 0 && len(a.PublicKey) == 32 },
		},
		"revocation": {
			command.RevokeApplicationTokens{Tenant: "ten-a", Application: id, NotBefore: 70},
			func(a *entity.Application) bool { return a.NotBefore == 70 && a.KeyID == "kid" },
		},
		"deletion": {
			command.DeleteApplication{Tenant: "ten-a", Application: id}, func(a *entity.Application) bool { return a == nil },
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, statetest.NewApplication("ten-a", "app-other"), statetest.NewRefresh("ten-a", "app-other", "ref-other", 77, 10, statetest.ExpiryTime), c.command)
			v := NewView(db, 0)
			if !c.holds(v.Tenant("ten-a").Application(id)) {
				t.Fatalf("application: got %+v, want the effect of %T", v.Tenant("ten-a").Application(id), c.command)
			}
			if v.RefreshFamily(statetest.FamilyID("ten-a")) != nil || v.RefreshFamily("ref-other") == nil || v.RefreshFamily(statetest.FamilyID("ten-b")) == nil {
				t.Fatal("a family stays, or one of another application went")
			}
		})
	}
}

// TestRevocationIsMonotonic checks that a late revocation never moves NotBefore backward.
func TestRevocationIsMonotonic(t *testing.T) {
	db := world(t)
	for _, c := range []struct{ at, want int64 }{{70, 70}, {60, 70}, {80, 80}} {
		mustApply(t, db, command.RevokeApplicationTokens{Tenant: "ten-a", Application: statetest.AppID("ten-a"), NotBefore: c.at})
		if got := tenantA(db).Application(statetest.AppID("ten-a")).NotBefore; got != c.want {
			t.Fatalf("after %d: %d", c.at, got)
		}
	}
}

func TestRevokeRefresh(t *testing.T) {
	db := world(t)
	revoked := func(id string) bool { return NewView(db, 0).RefreshFamily(id).Revoked }
	mustApply(t, db, command.RevokeRefresh{Tenant: "ten-a", Family: "ref-none"}, command.RevokeRefresh{Tenant: "ten-a", Family: statetest.FamilyID("ten-b")})
	if revoked(statetest.FamilyID("ten-a")) || revoked(statetest.FamilyID("ten-b")) {
		t.Fatal("a family was revoked that nobody named, or another tenant's")
	}
	mustApply(t, db, command.RevokeRefresh{Tenant: "ten-a", Family: statetest.FamilyID("ten-a")}, command.RevokeRefresh{Tenant: "ten-a", Family: statetest.FamilyID("ten-a")})
	if !revoked(statetest.FamilyID("ten-a")) {
		t.Fatal("the family is not revoked")
	}
	if out := applyAll(t, db, command.RotateRefresh{
		Family: statetest.FamilyID("ten-a"), Presented: statetest.CodeHash(1, 2), Next: statetest.CodeHash(9, 9), At: 20, ExpiresAt: statetest.ExpiryTime,
	})[0]; out.Refused != fault.Unauthenticated || out.Cause != "refresh-revoked" {
		t.Fatalf("RotateRefresh: got %+v, want Unauthenticated with cause refresh-revoked", out)
	}
}

// TestRefreshNeedsItsApplication checks that a refresh token is neither rotated nor consumed if its application or
// tenant is disabled or deleted.
func TestRefreshNeedsItsApplication(t *testing.T) {
	rotate := command.RotateRefresh{Family: statetest.FamilyID("ten-a"), Presented: statetest.CodeHash(1, 2), Next: statetest.CodeHash(9, 9), At: 20, ExpiresAt: statetest.ExpiryTime}
	for name, after := range map[string]command.Command{
		"application disabled": command.SetApplicationStatus{Tenant: "ten-a", Application: statetest.AppID("ten-a"), Status: entity.Disabled},
		"tenant disabled":      command.SetTenantStatus{Tenant: "ten-a", Status: entity.Disabled},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, after)
			before := NewView(db, 0).Digest()
			if out := applyAll(t, db, rotate)[0]; out.Refused != fault.Unauthenticated || out.Cause != "application" {
				t.Fatalf("outcome: got %+v, want Unauthenticated with cause application", out)
			}
			if NewView(db, 0).Digest() != before {
				t.Fatal("a refused command changed the state")
			}
		})
	}
	// No command orphans a token family, but the check must not rely on that.
	for name, remove := range map[string]func(txn *memdb.Txn){
		"application gone": func(txn *memdb.Txn) {
			drop(txn, tableApplications, first[entity.Application](txn, tableApplications, indexID, statetest.AppID("ten-a")))
		},
		"tenant gone": func(txn *memdb.Txn) {
			drop(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			edit(db, remove)
			if out := applyAll(t, db, rotate)[0]; out.Refused != fault.Unauthenticated || out.Cause != "application" {
				t.Fatalf("outcome: got %+v, want Unauthenticated with cause application", out)
			}
		})
	}
}

func TestRestoreDiffersFromRevocation(t *testing.T) {
	db, id := worldAtProtocol(t, 4), "app-job"
	revoke := command.RevokeApplicationTokens{Tenant: "ten-a", Application: id, NotBefore: 1}
	expect := func(when string, got *TenantView, want bool) {
		t.Helper()
		if a := got.Application(id); a.NotBefore == 0 || a.WasRevoked() != want {
			t.Errorf("%s: revoked is %t, with the cutoff %d", when, a.WasRevoked(), a.NotBefore)
		}
	}
	mustApply(t, db, statetest.NewApplication("ten-a", id))
	site := rebuiltFrom(t, takeBackup(t, db), "cls_second")
	third := rebuiltFrom(t, takeBackup(t, site), "cls_third")
	expect("restored twice", tenantA(third), false)
	mustApply(t, site, revoke)
	expect("revoked after a restore", tenantA(site), true)
	expect("revoked at another site", tenantA(restoredDB(t, takeBackup(t, site), third)), true)
	mustApply(t, db, revoke)
	expect("revoked at version 4 and restored", tenantA(rebuiltFrom(t, takeBackup(t, db), "cls_fourth")), true)
}

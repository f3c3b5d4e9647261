package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestWithdrawnConsentEndsSessions(t *testing.T) {
	allow := func(db *memdb.MemDB, providers ...string) {
		settings := *tenantA(db).Record().EffectiveSettings()
		settings.AllowedProviders = providers
		settings.Revision++
		mustApply(t, db, command.ChangeSettings{Tenant: "ten-a", Settings: settings})
	}
	logIn := func(db *memdb.MemDB) {
		for i, role := range []entity.Role{entity.Owner, entity.Admin} {
			id := string(role)
			mustApply(t, db, command.CreateUser{User: entity.User{
				ID: id, Tenant: "ten-a", Name: "sso-" + id, Status: entity.Enabled, CreatedAt: 50,
				Roles: []entity.Role{role}, Issuer: "ldap:corp", Subject: id,
			}}, command.CreateSession{Session: entity.Session{
				Hash: [32]byte(statetest.Fill(32, byte(90+i))), User: id, Tenant: "ten-a", CreatedAt: 50, ExpiresAt: 1 << 50,
			}})
		}
	}
	db := stampedWorld(t)
	allow(db, "corp")
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	logIn(site)
	allow(site, "corp", "partner")
	if len(tenantA(site).Sessions("admin")) != 1 {
		t.Fatal("another consent ended a session")
	}
	allow(db)
	restored := restoredDB(t, takeBackup(t, db), site)
	allow(site, "partner")
	for name, db := range map[string]*memdb.MemDB{"directly": site, "by a restore": restored} {
		if len(tenantA(db).Sessions("admin")) != 0 || len(tenantA(db).Sessions("owner")) != 1 {
			t.Errorf("withdrawn %s: want only the owner's session to remain", name)
		}
	}
}

func TestRestoreLogsOutUnlessItRollsBackOrUndoes(t *testing.T) {
	same, fewer, more := []entity.Role{entity.Admin}, []entity.Role{entity.Viewer}, []entity.Role{entity.Admin, entity.Auditor}
	for name, c := range map[string]struct {
		was, is      bool // the rollback flag
		roles        []entity.Role
		keepsSession bool
	}{
		"logout":                         {false, false, same, false},
		"logout after a rollback":        {true, true, same, false},
		"lost demotion after a rollback": {true, false, fewer, false},
		"rollback":                       {false, true, fewer, true},
		"second rollback":                {true, true, fewer, true},
		"undo":                           {true, false, more, true},
	} {
		t.Run(name, func(t *testing.T) {
			db := atVersion(stampedWorld(t), 9)
			old := entity.User{
				ID: "sso", Tenant: "ten-a", Name: "sso", Status: entity.Enabled, CreatedAt: 50,
				Roles: []entity.Role{entity.Admin}, Issuer: "ldap:corp", Subject: "sso",
			}
			session := entity.Session{Hash: [32]byte{90}, User: old.ID, Tenant: old.Tenant, CreatedAt: 50, ExpiresAt: 1 << 50}
			mustApply(t, db, command.CreateUser{User: old}, command.CreateSession{Session: session})

			next := old
			next.Revision++
			next.Roles = c.roles
			old.Stamps.RolledBack, next.Stamps.RolledBack = c.was, c.is

			txn := db.Txn(true)
			afterUserReplaced(txn, &old, &next)
			txn.Commit()

			if kept := len(tenantA(db).Sessions(old.ID)) == 1; kept != c.keepsSession {
				t.Errorf("the session is kept: %t, want %t", kept, c.keepsSession)
			}
		})
	}
}

package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestRestoreOfForgottenUserRevivesNoPassword(t *testing.T) {
	db := stampedWorld(t)
	mustApply(t, db, command.SetPassword{Tenant: "ten-a", User: intruder, Password: "old"})
	older := takeBackup(t, db)
	site := siteThatKeepsIntruder(t, older)
	mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: intruder})
	edit(db, func(txn *memdb.Txn) { drop(txn, tableDeletedUsers, deletedUserOf(txn, "ten-a", intruder)) })
	for _, restored := range []*memdb.MemDB{restoredDB(t, takeBackup(t, db), site), restoredDB(t, older, db)} {
		if u := tenantA(restored).User(intruder); u.Password != "" {
			t.Errorf("the user has the password %q", u.Password)
		}
	}
}

func TestRestoreOfDeletedApplicationRevivesNoReplacedKey(t *testing.T) {
	const app = "app-keyless"
	deletion := command.DeleteApplication{Tenant: "ten-a", Application: app}
	for name, c := range map[string]struct {
		later []command.Command
		kept  bool
	}{
		"only deleted": {[]command.Command{deletion}, true},
		"replaced":     {[]command.Command{intruderCertificate(app, 41), deletion}, false},
		"revoked":      {[]command.Command{containIntruder(false), deletion}, false},
	} {
		db := stampedWorld(t)
		mustApply(t, db, intruderCertificate(app, 40))
		older := takeBackup(t, db)
		site := rebuiltFrom(t, older, "cls_new")
		for _, status := range []entity.Status{entity.Disabled, entity.Enabled} { // a lost deletion then only disables it
			mustApply(t, site, command.SetApplicationStatus{Tenant: "ten-a", Application: app, Status: status})
		}

		mustApply(t, db, c.later...)
		newer := takeBackup(t, db)
		for range 2 {
			db, site = restoredDB(t, older, db), restoredDB(t, newer, site)
			for backup, a := range map[string]*entity.Application{"older": tenantA(db).Application(app), "newer": tenantA(site).Application(app)} {
				if (len(a.Certificate) > 0) != c.kept {
					t.Errorf("%s, %s backup: the application has the certificate %x", name, backup, a.Certificate)
				}
			}
		}
		mustApply(t, site, intruderCertificate(app, 42))
		if len(tenantA(restoredDB(t, newer, site)).Application(app).Certificate) == 0 {
			t.Errorf("%s: a repeated restore removed a newer certificate", name)
		}
		mustApply(t, db, intruderCertificate(app, 43), deletion)
		if len(tenantA(restoredDB(t, older, db)).Application(app).Certificate) > 0 {
			t.Errorf("%s: the certificate from before the first deletion came back after the second", name)
		}
	}
}

func TestRestoreLearnsOfAReplacementBeforeTheOtherSitesDeletion(t *testing.T) {
	const app = "app-keyless"
	password := func(p string) command.Command {
		return command.SetPassword{Tenant: "ten-a", User: intruder, Password: p}
	}
	for _, deletion := range []command.Command{
		command.DeleteApplication{Tenant: "ten-a", Application: app}, command.DeleteUser{Tenant: "ten-a", User: intruder},
	} {
		db := stampedWorld(t)
		mustApply(t, db, intruderCertificate(app, 40), password("old"))
		older := takeBackup(t, db)
		site := rebuiltFrom(t, older, "cls_new")
		mustApply(t, db, intruderCertificate(app, 41), password("new"), deletion)
		mustApply(t, site, deletion)
		after := tenantA(restoredDB(t, older, restoredDB(t, takeBackup(t, db), site)))
		if c, p := after.Application(app).Certificate, after.User(intruder).Password; len(c) > 0 && c[0] == 40 || p == "old" {
			t.Errorf("%T: the certificate is %x and the password %q", deletion, c, p)
		}
	}
}

func TestRestoreOfAnOlderBackupKeepsTheRecordOfTheLastKey(t *testing.T) {
	const app = "app-keyless"
	deletion := command.DeleteApplication{Tenant: "ten-a", Application: app}
	db := stampedWorld(t)
	mustApply(t, db, intruderCertificate(app, 40))
	first := takeBackup(t, db)
	mustApply(t, db, deletion)
	deleted := takeBackup(t, db)
	db = restoredDB(t, first, db)
	mustApply(t, db, intruderCertificate(app, 41))
	second := takeBackup(t, db)
	mustApply(t, db, deletion)
	if len(tenantA(restoredDB(t, second, restoredDB(t, deleted, db))).Application(app).Certificate) == 0 {
		t.Error("the certificate that was valid at the deletion was removed")
	}
}

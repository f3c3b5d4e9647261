package state

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func clientKeyID(n byte) string { return entity.ClientKeyID(statetest.Fill(32, n)) }

func addKey(n byte) command.Command {
	return command.AddClientKey{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"),
		Key: entity.ClientKey{ID: clientKeyID(n), PublicKey: statetest.Fill(32, n)},
	}
}

func removeKey(n byte) command.Command {
	return command.RemoveClientKey{Tenant: "ten-a", Application: statetest.AppID("ten-a"), Key: clientKeyID(n)}
}

// Nodes of earlier versions would drop a client key from the record, so no command stores one before version 4.
func TestClientKeysRequireVersion4(t *testing.T) {
	key := addKey(1).(command.AddClientKey).Key
	create := secondApplication
	create.Application.ClientKeys = []entity.ClientKey{key}
	for _, c := range []command.Command{addKey(1), create, command.SetApplicationKey{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), KeyID: "new", PublicKey: statetest.Fill(32, 9),
		ClientKey: &key,
	}} {
		txn := worldAtProtocol(t, 3).Txn(true)
		if out := apply(txn, c); out.Refused == 0 {
			t.Errorf("%T was accepted at version 3", c)
		}
		txn.Abort()
		mustApply(t, worldAtProtocol(t, 4), c)
	}
}

// TestRestoreOfClientKeys checks that a restore keeps valid client keys and revives no removed ones.
func TestRestoreOfClientKeys(t *testing.T) {
	app := statetest.AppID("ten-a")
	expect := func(name string, v *View, want ...byte) {
		t.Helper()
		keys := v.Application(app).ClientKeys
		if !slices.EqualFunc(keys, want, func(k entity.ClientKey, n byte) bool { return k.ID == clientKeyID(n) }) {
			t.Errorf("%s: keys %+v, want numbers %v", name, keys, want)
		}
	}
	db := worldAtProtocol(t, 4)
	mustApply(t, db, addKey(1), addKey(2))
	older := takeBackup(t, db)
	mustApply(t, db, removeKey(1))
	expect("rollback after a removal", restoreConsistently(t, older, NewView(db, 60)), 2)
	mustApply(t, db, addKey(3))
	newer := takeBackup(t, db)
	expect("rollback after a rotation", restoreConsistently(t, older, NewView(db, 60)), 2, 3)

	site, cluster := New(), statetest.NewCluster()
	cluster.Cluster.ID = "cls_new"
	mustApply(t, site, cluster)
	standby := restoreConsistently(t, older, NewView(site, 1))
	expect("new site", standby, 1, 2)
	expect("standby updated from a newer backup", restoreConsistently(t, newer, standby), 2, 3)

	mustApply(t, db, command.RevokeApplicationTokens{Tenant: "ten-a", Application: app, NotBefore: 1})
	expect("rollback after revoking all tokens", restoreConsistently(t, newer, NewView(db, 60)))
	mustApply(t, db, command.DeleteApplication{Tenant: "ten-a", Application: app})
	expect("rollback after deletion", restoreConsistently(t, newer, NewView(db, 60)))

	edit(db, func(txn *memdb.Txn) {
		c := first[entity.Cluster](txn, tableCluster, indexID, "")
		replace(txn, tableCluster, c, func(n *entity.Cluster) { n.ID = "cls_new" })
		put(txn, tableBackupRuns, &entity.BackupRun{ID: "run-2", At: 6, Restore: true, Index: newer.Index + 1})
	})
	expect("rollback of a new site to a deleted application", restoreConsistently(t, newer, NewView(db, 60)))
}

func TestCertificateOnlyApplicationKeepsCredentialsFromVersion4(t *testing.T) {
	db, app := worldAtProtocol(t, 4), statetest.AppID("ten-a")
	certificate := func(n byte) command.Command {
		return command.SetApplicationKey{
			Tenant: "ten-a", Application: app, KeyID: clientKeyID(n), Certificate: statetest.Fill(32, n), KeepClientKeys: true,
		}
	}
	credentials := func(n byte) []command.Command {
		return []command.Command{addKey(n), statetest.NewBinding("ten-a", clientKeyID(n), clientKeyID(n))}
	}
	mustApply(t, db, append([]command.Command{certificate(80)}, credentials(81)...)...)
	mustApply(t, atVersion(db, 5), certificate(82))
	for _, out := range applyAll(t, db, credentials(83)...) {
		if out.Detail != bypassesCertificate.Detail {
			t.Errorf("a new credential: %+v", out)
		}
	}
	if tenant := tenantA(db); tenant.Application(app).ClientKey(clientKeyID(81)) == nil || tenant.Binding("binding-"+clientKeyID(81)) == nil {
		t.Error("an earlier credential is gone")
	}
}

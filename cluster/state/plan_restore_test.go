package state

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

var appA = statetest.AppID("ten-a")

// stampedWorld is like world, but every record has stamps, and nothing needs approval.
func stampedWorld(t *testing.T) *memdb.MemDB {
	t.Helper()
	return stampedWorldAt(t, 5)
}

func stampedWorldAt(t *testing.T, version uint32) *memdb.MemDB {
	t.Helper()
	db, commands := New(), statetest.World()
	commands[0] = statetest.Changed(statetest.NewCluster(), func(c *command.CreateCluster) { c.Cluster.CommandVersion = version })
	mustApply(t, db, slices.Concat(commands[:1], statetest.FullTenant("ten-a", 1))...)
	mustApply(t, db, noApprovals, keylessApplication("app-keyless"))
	return db
}

func keylessApplication(id string) command.CreateApplication {
	c := statetest.NewApplication("ten-a", id, statetest.Orchard)
	c.Application.PublicKey = nil
	return c
}

func tokenOf(application, name string) command.CreateOpaqueToken {
	c := statetest.NewOpaqueToken("ten-a", name)
	c.Token.Application = application
	return c
}

func hasToken(db *memdb.MemDB, name string) bool {
	return NewView(db, 0).OpaqueToken(tokenOf("", name).Token.Hash) != nil
}

// rebuiltFrom returns a site that was rebuilt from a backup.
func rebuiltFrom(t *testing.T, b *Backup, id string) *memdb.MemDB {
	t.Helper()
	db, c := New(), statetest.NewCluster()
	c.Cluster.ID, c.Cluster.CommandVersion = id, 5
	mustApply(t, db, c)
	return restoredDB(t, b, db)
}

func rotateOrchard(db *memdb.MemDB, id int) command.RotateContext {
	number := tenantA(db).Context(statetest.Orchard).NextVersion()
	v := statetest.NewVersion("ten-a", statetest.Orchard, 1, statetest.KeyID(statetest.Orchard, id))
	v.Number = number
	return command.RotateContext{Version: v}
}

func writeSecret(db *memdb.MemDB, path string, createdAt int64) command.PutSecret {
	c := statetest.NewSecret("ten-a", path, 1)
	if s := secretOf(db.Txn(false), c.Version.SecretRef); s != nil {
		c.Version.Number, c.Replaces = s.NextVersion(), s.Current()
	}
	c.Version.CreatedAt = createdAt
	return c
}

func TestInvariant16TwoRestoresReviveNothing(t *testing.T) {
	db := stampedWorld(t)
	older := takeBackup(t, db)
	mustApply(t, db, keylessApplication("deleted"), keylessApplication("disabled"), keylessApplication("contained"),
		tokenOf("deleted", "a"), tokenOf("contained", "b"), statetest.User("ten-a", 30, entity.Admin))
	newer := takeBackup(t, db)
	mustApply(t, db, command.DeleteApplication{Tenant: "ten-a", Application: "deleted"},
		command.SetApplicationStatus{Tenant: "ten-a", Application: "disabled", Status: entity.Disabled},
		command.ContainApplication{Tenant: "ten-a", Application: "contained", NotBefore: 70},
		command.ContainUser{Tenant: "ten-a", User: statetest.UserID("ten-a", 30), Left: true, NotBefore: 70},
		command.ContainUser{Tenant: "ten-a", User: statetest.UserID("ten-a", 1), Heir: statetest.UserID("ten-a", 2)})
	db = restoredDB(t, newer, restoredDB(t, older, db))
	tenant := tenantA(db)
	if tenant.Application("deleted").Status == entity.Enabled || tenant.Application("disabled").Status == entity.Enabled ||
		tenant.User(statetest.UserID("ten-a", 30)).Status == entity.Enabled {
		t.Error("a deleted or disabled identity is enabled again")
	}
	if hasToken(db, "a") || hasToken(db, "b") {
		t.Error("a revoked token is back")
	}
	if owner := tenant.Application(appA).CreatedBy; owner != statetest.UserID("ten-a", 2) {
		t.Errorf("the application that was handed over belongs to %s", owner)
	}
}

func TestInvariant16RebuiltSiteLearnsRevocationsAndKeepsItsOwnTokens(t *testing.T) {
	db := stampedWorld(t)
	mustApply(t, db, tokenOf("app-keyless", "revoked there"), tokenOf("app-keyless", "revoked here"))
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	revoke := func(name string) command.Command {
		return command.RevokeOpaqueToken{Hash: tokenOf("", name).Token.Hash}
	}
	mustApply(t, db, revoke("revoked there"), tokenOf("app-keyless", "lost"))
	mustApply(t, site, revoke("revoked here"), tokenOf("app-keyless", "new")) // has the serial number of "lost"
	site = restoredDB(t, takeBackup(t, db), site)
	for name, want := range map[string]bool{"revoked there": false, "revoked here": false, "lost": true, "new": true} {
		if hasToken(site, name) != want {
			t.Errorf("token %q: valid is %v, want %v", name, !want, want)
		}
	}
}

func TestInvariant16NewerBackupDestroysOnlyAfterAWaitingPeriod(t *testing.T) {
	db, first := stampedWorld(t), statetest.OrchardKey(1, 2)
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	mustApply(t, db, rotateOrchard(db, 77), statetest.Destruction("ten-a", first), command.DestroyVersion{Tenant: "ten-a", Key: first, At: 1100})
	tenant := tenantA(restoredDB(t, takeBackup(t, db), site))
	if v := tenant.Version(first); len(v.Salt) == 0 || v.DestroyAt < entity.DefaultDestroyWait {
		t.Errorf("the version that the rebuilt site used is %s and due at %d", v.State, v.DestroyAt)
	}
	if active := tenant.Version(tenant.Context(statetest.Orchard).ActiveKey); !active.Allows(keys.Protect, false) {
		t.Errorf("the context cannot encrypt: its active version is %s", active.State)
	}
}

func TestInvariant16ANumberNeverNamesTwoValues(t *testing.T) {
	db := stampedWorld(t)
	mustApply(t, db, writeSecret(db, "kept", 20))
	older := takeBackup(t, db)
	sites := []*memdb.MemDB{db, rebuiltFrom(t, older, "cls_one"), rebuiltFrom(t, older, "cls_two")}
	for i, site := range sites {
		mustApply(t, site, rotateOrchard(site, 77+i), writeSecret(site, "kept", int64(30+i)), writeSecret(site, "twice", int64(40+i)))
	}
	active := tenantA(sites[1]).Context(statetest.Orchard).ActiveKey
	tenant := tenantA(restoredDB(t, takeBackup(t, sites[2]), restoredDB(t, takeBackup(t, db), sites[1])))
	for i := range sites {
		v := tenant.Version(statetest.KeyID(statetest.Orchard, 77+i))
		if v == nil || tenant.VersionNumbered(statetest.Orchard, "", v.Number) != v {
			t.Errorf("the key version of site %d is lost or shares its number: %+v", i, v)
		}
	}
	if got := tenant.Context(statetest.Orchard).ActiveKey; got != active {
		t.Errorf("the active version changed from %s to %s", active, got)
	}
	var values []int64
	for v := range tenant.SecretVersionsIn("") {
		if values = append(values, v.CreatedAt); v.Path == "twice" && v.CreatedAt != 41 {
			t.Errorf("the secret that both sites created has the value of site %d", v.CreatedAt-40)
		}
	}
	if slices.Sort(values); !slices.Equal(values, []int64{20, 20, 30, 31, 32, 40, 41, 42}) {
		t.Errorf("secret versions by creation time: %v", values)
	}
}

func TestInvariant16RestoreKeepsKeysWorking(t *testing.T) {
	db := stampedWorld(t)
	change := func(id int, edit func(*entity.Context)) command.Command {
		c, v := *tenantA(db).Context(statetest.Orchard), rotateOrchard(db, id).Version
		edit(&c)
		c.Revision, v.Algorithm = c.Revision+1, c.Algorithm
		return command.ChangeContext{Context: c, Version: &v}
	}
	mustApply(t, db, change(76, func(c *entity.Context) { c.MinimumBits = 256 }))
	b := takeBackup(t, db)
	mustApply(t, db, change(77, func(c *entity.Context) { c.MinimumBits, c.Algorithm = 0, algs.AES128GCM }),
		command.SetMinimumVersion{Tenant: "ten-a", Context: statetest.Orchard, Minimum: 4},
		statetest.Destruction("ten-a", statetest.KeyID(statetest.Orchard, 76)))
	before := tenantA(db).Context(statetest.Orchard)
	after := tenantA(restoredDB(t, b, db)).Context(statetest.Orchard)
	if after.ActiveKey != before.ActiveKey || after.MinimumVersion != 4 || !after.AllowsOwnAlgorithm() {
		t.Errorf("after the restore: %+v", after)
	}
	if skipped := mustPlan(b, NewView(db, 60)).Skipped.Lines; len(skipped) != 1 || !strings.Contains(skipped[0], "algorithm policy") {
		t.Errorf("the plan skips %q, want the algorithm policy", skipped)
	}
}

func TestInvariant16RecoveryChargesTheBudgetInsteadOfRotating(t *testing.T) {
	for _, leased := range []uint64{1, keys.RotateAt / 2, keys.RotateAt - 4} {
		db, id := stampedWorld(t), statetest.OrchardKey(1, 2)
		mustApply(t, db, command.LeaseUsage{Key: id, Count: leased},
			statetest.Changed(statetest.NewMember("node-1"), func(c *command.AddMember) { c.Member.CommandVersion = 5 }))
		b := takeBackup(t, db)
		if got := tenantA(restoredDB(t, b, db)).Version(id).Leased; got != leased {
			t.Errorf("an in-place restore changed the count from %d to %d", leased, got)
		}
		site := rebuiltFrom(t, b, "cls_new")
		mustApply(t, db, command.ResetMembers{Survivor: "node-1", At: 60, History: 7})
		for _, recovered := range []*memdb.MemDB{site, db} {
			if got := tenantA(recovered).Version(id).Leased; got <= leased || got >= keys.RotateAt {
				t.Errorf("the count went from %d to %d, want more, but less than %d", leased, got, keys.RotateAt)
			}
		}
	}
}

func TestRestoreIsUndoneByTheBackupBeforeIt(t *testing.T) {
	db := stampedWorld(t)
	b := takeBackup(t, db)
	grant := entity.PatternGrants{Secrets: []entity.SecretGrant{{Store: statetest.Cellar, Path: "*", Read: true}}}
	mustApply(t, db, setPatterns(grant), keylessApplication("newer"), tokenOf("newer", "a"), keylessApplication("revoked"),
		statetest.NewBinding("ten-a", "two", "ns:other:*"), rolesOf(5, entity.Admin))
	before := takeBackup(t, db)
	db = restoredDB(t, b, db)
	if tenant := tenantA(db); len(tenant.Application(appA).SecretGrants) > 0 || tenant.Application("newer").Status == entity.Enabled ||
		tenant.User(statetest.UserID("ten-a", 5)).Administers() {
		t.Fatal("the forced restore left newer access in place")
	}
	mustApply(t, db, command.SetApplicationStatus{Tenant: "ten-a", Application: "revoked", Status: entity.Disabled})
	db = restoredDB(t, before, db)
	tenant := tenantA(db)
	if len(tenant.Application(appA).SecretGrants) != 1 || tenant.Application("newer").Status != entity.Enabled || !hasToken(db, "a") ||
		tenant.Binding("binding-two") == nil || !tenant.User(statetest.UserID("ten-a", 5)).Administers() {
		t.Error("the undo did not bring all access back")
	}
	if tenant.Application("revoked").Status == entity.Enabled {
		t.Error("the undo enabled an application that was disabled in between")
	}
}

func TestInterruptedRestoreRevivesNothingWhenRepeated(t *testing.T) {
	db := stampedWorld(t)
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	mustApply(t, db, tokenOf("app-keyless", "lost"))
	b, interrupted := takeBackup(t, db), errors.New("interrupted")
	err := b.Restore(func() *View { return NewView(site, 0) }, entity.RestoreOptions{At: 99}, func(c command.Command) (command.Outcome, error) {
		if _, last := c.(command.FinishRestore); last {
			return command.Outcome{}, interrupted
		}
		return proposeTo(site)(c)
	})
	if !errors.Is(err, interrupted) || !hasToken(site, "lost") || !mustPlan(b, NewView(site, 0)).Resumes {
		t.Fatalf("the restore did not stop before its last command: %v", err)
	}
	mustApply(t, site, command.RevokeOpaqueToken{Hash: tokenOf("", "lost").Token.Hash})
	if hasToken(restoredDB(t, b, site), "lost") {
		t.Error("the repeated restore revived a token that was revoked in between")
	}
}

// A revocation between planning and applying must win, and a second restore must end the first.
func TestRestoreYieldsToConcurrentWrites(t *testing.T) {
	db := stampedWorld(t)
	older := takeBackup(t, db)
	mustApply(t, db, tokenOf("app-keyless", "lost"))
	b := takeBackup(t, db)
	for want, concurrent := range map[fault.Kind]command.Command{
		0:              command.ContainApplication{Tenant: "ten-a", Application: "app-keyless", NotBefore: 70},
		fault.Conflict: older.begin(),
	} {
		site := rebuiltFrom(t, older, "cls_new")
		err := b.Restore(func() *View { return NewView(site, 0) }, entity.RestoreOptions{At: 99}, func(c command.Command) (command.Outcome, error) {
			if _, planned := c.(command.RestoreRecords); planned && concurrent != nil {
				mustApply(t, site, concurrent)
				concurrent = nil
			}
			return proposeTo(site)(c)
		})
		if (err == nil) != (want == 0) || err != nil && !errors.Is(err, want) || concurrent != nil || hasToken(site, "lost") {
			t.Errorf("error %v, want %v; the token is back: %v", err, want, hasToken(site, "lost"))
		}
	}
}

func TestRestoreKeepsAnApplicationsCertificateRevoked(t *testing.T) {
	register := command.SetApplicationKey{
		Tenant: "ten-a", Application: "app-keyless", KeyID: "kid-stolen", Certificate: statetest.Fill(32, 77),
	}
	revoke := command.RevokeApplicationTokens{Tenant: "ten-a", Application: "app-keyless", NotBefore: 70, Keys: true}

	for name, c := range map[string]struct{ shared, lost, current []command.Command }{
		"revoked after the backup":  {shared: []command.Command{register}, current: []command.Command{revoke}},
		"the revocation was lost":   {shared: []command.Command{register}, lost: []command.Command{revoke}},
		"the registration was lost": {lost: []command.Command{register}, current: []command.Command{revoke}},
	} {
		db := stampedWorldAt(t, 9)
		mustApply(t, db, c.shared...)
		site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
		mustApply(t, db, c.lost...)
		mustApply(t, site, c.current...)

		after := restoredDB(t, takeBackup(t, db), site)
		if len(tenantA(after).Application("app-keyless").Certificate) > 0 {
			t.Errorf("%s: the certificate is valid after the restore", name)
		}
	}
}

func TestRecoveryDeclarationsAreComplete(t *testing.T) {
	testenv.Convention(t)
	type plan = restorePlan[keys.Version]
	validate := func(edit func(*plan)) error {
		r := versionPlan()
		r.kind = new(versionKind())
		edit(&r)
		return errors.Join(r.kind.recovery.validate(), r.validate())
	}
	if err := validate(func(*plan) {}); err != nil {
		t.Fatalf("the complete declaration is rejected: %v", err)
	}

	for name, edit := range map[string]func(*plan){
		"no class":    func(r *plan) { r.kind.recovery.class = 0 },
		"local class": func(r *plan) { r.kind.recovery.class = classLocal },
		"no lost":     func(r *plan) { r.lost = nil },
		"no both":     func(r *plan) { r.both = nil },
		"no revoked":  func(r *plan) { r.revoked = nil },
		"no trace":    func(r *plan) { r.trace = nil },
	} {
		if validate(edit) == nil {
			t.Errorf("%s: the declaration is accepted", name)
		}
	}
}

// After a disk rollback, the cluster gives its writes the stamps of those that it lost.
func TestRestoreAfterADiskRollbackRevivesNothing(t *testing.T) {
	db := stampedWorld(t)
	mustApply(t, db, addKey(1))
	rolledBack := db.Snapshot()
	mustApply(t, db, tokenOf("app-keyless", "lost"), addKey(2), addKey(3), addKey(4), tokenOf("app-keyless", "lost later"),
		tokenOf("app-keyless", "lost last"))
	mustApply(t, rolledBack, removeKey(1), command.ContainApplication{Tenant: "ten-a", Application: "app-keyless", NotBefore: 70})
	after := restoredDB(t, takeBackup(t, db), rolledBack)
	if tenantA(after).Application(appA).ClientKey(clientKeyID(1)) != nil || hasToken(after, "lost last") {
		t.Error("a client key or token that was revoked after the rollback is back")
	}
}

func TestRestoreBlocksOnlyTheVersionsThatTheBackupBlocked(t *testing.T) {
	db := stampedWorld(t)
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	for _, id := range []int{76, 77} {
		mustApply(t, db, rotateOrchard(db, id))
		mustApply(t, site, rotateOrchard(site, id+10))
	}
	mustApply(t, site, command.SetMinimumVersion{
		Tenant: "ten-a", Context: statetest.Orchard, Minimum: tenantA(site).Context(statetest.Orchard).Versions,
	})
	tenant := tenantA(restoredDB(t, takeBackup(t, site), db))
	if got := tenant.Context(statetest.Orchard).MinimumVersion; got != 3 {
		t.Errorf("the minimum version is %d, want 3: the first that the backup's site never had", got)
	}
	if v := tenant.Version(statetest.KeyID(statetest.Orchard, 86)); v.Allows(keys.Process, false) {
		t.Errorf("a lost version below the backup's minimum is %s", v.State)
	}
}

// Neither cluster's records have stamps, and the restore stops just after it has added the tenant.
func TestInterruptedRestoreOfAnOldTenantIsCompleted(t *testing.T) {
	b, own, cluster := takeBackup(t, worldAtProtocol(t, 4)), New(), statetest.NewCluster()
	cluster.Cluster.ID = "cls_new"
	mustApply(t, own, cluster, statetest.NewTenant("ten-own"))
	db, interrupted := finalized(NewView(own, 2)), errors.New("interrupted")
	err := b.Restore(func() *View { return NewView(db, 0) }, entity.RestoreOptions{At: 99}, func(c command.Command) (command.Outcome, error) {
		records, ok := c.(command.RestoreRecords)
		if !ok {
			return proposeTo(db)(c)
		}
		records.Steps = records.Steps[:1+slices.IndexFunc(records.Steps, func(s command.RestoreStep) bool {
			return s.Writes[0].Table == tablesByName[tableTenants].number
		})]
		mustApply(t, db, records)
		return command.Outcome{}, interrupted
	})
	if !errors.Is(err, interrupted) || tenantA(db).Record() == nil {
		t.Fatalf("the restore did not stop after the first tenant: %v", err)
	}
	tenant := tenantA(restoredDB(t, b, db))
	if tenant.Application(appA).Status != entity.Enabled || tenant.Binding("binding-one") == nil {
		t.Error("the repeated restore took the tenant's lost records for deleted")
	}
}

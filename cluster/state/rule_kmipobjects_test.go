package state

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var (
	createShed = statetest.NewKMIPStore("ten-a", "store-shed")
	deleteShed = command.DeleteSecretStore{Tenant: "ten-a", Name: statetest.Shed, At: statetest.ExpiryTime}
)

func inShed(id string) entity.SecretRef {
	return entity.SecretRef{Tenant: "ten-a", Store: statetest.Shed, Path: id}
}

func createObject(id string, names ...string) command.CreateKMIPObjects {
	return statetest.NewKMIPObject("ten-a", id, names...)
}

func changedObject(id string, change func(*command.NewKMIPObject), names ...string) command.CreateKMIPObjects {
	c := createObject(id, names...)
	change(&c.Objects[0])
	return c
}

// createPair returns the creation of the objects "priv" and "pub" with the given names.
func createPair(private, public string) command.CreateKMIPObjects {
	c := command.CreateKMIPObjects{Objects: append(createObject("priv", private).Objects, createObject("pub", public).Objects...)}
	c.Objects[0].Object.Type, c.Objects[1].Object.Type = entity.ObjectPrivateKey, entity.ObjectPublicKey
	return c
}

// updateObject replaces a revision of an object with a changed form of createObject(id, names...).
func updateObject(id string, revision uint64, change func(*entity.KMIPObject), names ...string) command.UpdateKMIPObject {
	o := createObject(id, names...).Objects[0].Object
	o.Revision = revision
	change(&o)
	return command.UpdateKMIPObject{Secret: inShed(id), Object: o, At: 25}
}

func unchangedObject(*entity.KMIPObject) {}

func compromiseObject(o *entity.KMIPObject) {
	o.State, o.CompromisedAt = entity.ObjectCompromised, 25
}

func destroyObject(id string) command.DestroyKMIPObject {
	return command.DestroyKMIPObject{Secret: inShed(id), At: 30, Wait: statetest.ExpiryTime - 30}
}

func recoverObject(id string) command.RecoverKMIPObject {
	return command.RecoverKMIPObject{Secret: inShed(id), At: 40}
}

// objectWorld returns a state in which destructions need no approval and the active object "a" has the name "disk".
func objectWorld(t *testing.T) *memdb.MemDB {
	t.Helper()
	db := secretWorld(t, 0)
	mustApply(t, db, createShed, createObject("a", "disk"))
	return db
}

// describeShed lists each object's identifier, state and the names under which the index finds it.
func describeShed(v *View) string {
	var list []string
	tenant := v.Tenant("ten-a")
	for s := range tenant.SecretsIn(statetest.Shed, entity.Span{}) {
		if s.KMIP == nil {
			list = append(list, s.Path+" secret")
			continue
		}
		text := fmt.Sprint(s.Path, " ", s.KMIP.StateAt(100))
		for _, name := range s.KMIP.Names {
			if slices.Contains(slices.Collect(tenant.KMIPObjectsNamed(statetest.Shed, name.Value)), s) {
				text += " " + name.Value
			}
		}
		if s.KMIP.Erased {
			text += " erased"
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func TestKMIPObjectCommands(t *testing.T) {
	shared := func(n *command.NewKMIPObject) { n.Object.Names[0].Shared = true }
	lateCompromise := func(o *entity.KMIPObject) { compromiseObject(o); o.DestroyedAt = 30 }
	longName := strings.Repeat("n", entity.MaxObjectText)
	for want, commands := range map[string][]command.Command{
		"a active disk, priv active tls, pub active tls": {createPair("tls", "tls")},
		"a active disk, b active Key, c active Key":      {changedObject("b", shared, "Key"), changedObject("c", shared, "Key")},
		"a active tape, b active disk":                   {updateObject("a", 1, unchangedObject, "tape"), createObject("b", "disk")},
		"a destroyed, b active disk":                     {destroyObject("a"), createObject("b", "disk")},
		"a destroyed erased":                             {destroyObject("a"), shredDue},
		"a active disk (a), b active disk":               {destroyObject("a"), createObject("b", "disk"), recoverObject("a")},
		"a compromised disk":                             {destroyObject("a"), updateObject("a", 2, lateCompromise), recoverObject("a")},
		"a destroyed-compromised erased":                 {updateObject("a", 1, compromiseObject), destroyObject("a"), shredDue},
		"a active, b active disk, c active disk (a)": {
			destroyObject("a"), createObject("b", "disk"), createObject("c", "disk (a)"), recoverObject("a"),
		},
		"a active disk, b active, c destroyed": {
			createObject("b", longName), destroyObject("b"), createObject("c", longName), recoverObject("b"), destroyObject("c"),
		},
		"a destroyed, b destroyed, c active": {
			createObject("b"), changedObject("c", func(n *command.NewKMIPObject) { n.Version.CreatedAt++ }),
			command.DestroyKMIPObjects{Tenant: "ten-a", Store: statetest.Shed, CreatedThrough: 20, At: 30},
		},
	} {
		db := objectWorld(t)
		mustApply(t, db, commands...)
		b := takeBackup(t, db) // decoding rebuilds the indexes
		if got, decoded := describeShed(NewView(db, 0)), describeShed(b.view); got != want || decoded != want {
			t.Errorf("got %q, and %q from a backup; want %q", got, decoded, want)
		}
		if r := b.Report(); r.Found != 0 {
			t.Errorf("%s: report: got %q, want no problems", want, r.Problems)
		}
	}
}

func TestKMIPObjectRejections(t *testing.T) {
	with := func(more ...command.Command) []command.Command {
		return append([]command.Command{noApprovals, createShed, createObject("a", "disk")}, more...)
	}
	update := func(change func(*entity.KMIPObject)) command.Command { return updateObject("a", 1, change) }
	create := func(change func(*command.NewKMIPObject)) command.Command { return changedObject("b", change) }
	intoShed := statetest.Changed(writeDB(1), func(c *command.PutSecret) { c.Version.Store = statetest.Shed })
	stale := statetest.Changed(destroyObject("a"), func(c *command.DestroyKMIPObject) { c.Revision = 1 })
	secret := writeDB(1).Version.SecretRef
	assertRejections(t, map[string]rejectionCase{
		"object in a KV store": {create(func(n *command.NewKMIPObject) { n.Version.Store = statetest.Cellar }), fault.Conflict, "kind", nil},
		"secret in KMIP store": {intoShed, fault.Conflict, "kind", with()},
		"labels on an object":  {command.SetSecretMetadata{Secret: inShed("a"), By: "app", At: 5}, fault.Conflict, "kind", with()},
		"soft deletion":        {command.SetSecretDeleted{Secret: inShed("a"), Deleted: true, At: 5}, fault.NotFound, "not exist", with()},
		"KV destruction": {
			command.ScheduleSecretDestruction{Secret: inShed("a"), Newest: 1, At: 5}, fault.NotFound, "not exist", with(),
		},
		"destroy a secret": {command.DestroyKMIPObject{Secret: secret, At: 5}, fault.NotFound, "not exist", with(writeDB(1))},
		"destroy secrets": {
			command.DestroyKMIPObjects{Tenant: "ten-a", Store: statetest.Cellar, CreatedThrough: 99, At: 5}, fault.NotFound, "not exist", with(),
		},
		"no objects":          {command.CreateKMIPObjects{}, fault.Malformed, "not valid", with()},
		"identifier reused":   {createObject("a"), fault.Conflict, "concurrently", with(destroyObject("a"), shredDue)},
		"name taken":          {createObject("b", "disk"), fault.Conflict, "this name", with()},
		"half of a pair":      {createPair("tls", "disk"), fault.Conflict, "this name", with()},
		"renamed to taken":    {updateObject("b", 1, unchangedObject, "disk"), fault.Conflict, "this name", with(createObject("b"))},
		"same name twice":     {createObject("b", "tape", "tape"), fault.Malformed, "not valid", with()},
		"zero byte in a name": {createObject("b", "disk\x00"), fault.Malformed, "not valid", with()},
		"unknown master key": {create(func(n *command.NewKMIPObject) {
			n.Version.Sealed = append(keys.Mark(7), n.Version.Sealed...)
		}), fault.Conflict, "concurrently", with()},
		"large attribute": {update(func(o *entity.KMIPObject) {
			o.Attributes = []entity.ObjectAttribute{{Name: "x", Value: make([]byte, entity.MaxObjectAttributeBytes)}}
		}), fault.Malformed, "not valid", with()},
		"stale update":     {update(compromiseObject), fault.Conflict, "concurrently", with(update(unchangedObject))},
		"stale destroy":    {stale, fault.Conflict, "concurrently", with(update(unchangedObject))},
		"material changed": {update(func(o *entity.KMIPObject) { o.Length = 128 }), fault.Malformed, "not valid", with()},
		"state reverted":   {updateObject("a", 2, unchangedObject), fault.Malformed, "not valid", with(update(compromiseObject))},
		"update recovers":  {updateObject("a", 2, compromiseObject), fault.Malformed, "not valid", with(destroyObject("a"))},
		"destroyed twice":  {destroyObject("a"), fault.KeyState, "already", with(destroyObject("a"))},
		"no approval":      {destroyObject("a"), fault.Forbidden, "needs approval", with()[1:]},
		"no approval for all": {
			command.DestroyKMIPObjects{Tenant: "ten-a", Store: statetest.Shed, CreatedThrough: 99, At: 5}, fault.Forbidden, "needs approval", with()[1:],
		},
		"recover live":   {recoverObject("a"), fault.Conflict, "not scheduled", with()},
		"recover erased": {recoverObject("a"), fault.Conflict, "not scheduled", with(destroyObject("a"), shredDue)},
		"store in use":   {deleteShed, fault.Conflict, "not empty", with(destroyObject("a"))},
	})
}

func TestReadOfKMIPObjectSurvivesAnUpdate(t *testing.T) {
	db := objectWorld(t)
	mustApply(t, db, command.MarkKMIPObjectRead{Secret: inShed("a")}, updateObject("a", 1, compromiseObject))
	if tenantA(db).KMIPObject("a").KMIP.Fresh {
		t.Error("the object is fresh again")
	}
}

func TestGrantsCoverEveryKMIPObjectOfACommand(t *testing.T) {
	db := objectWorld(t)
	mustApply(t, db, setPatterns(entity.PatternGrants{Secrets: []entity.SecretGrant{{Store: statetest.Shed, Path: "pr*", Write: true}}}))
	target := entity.Target{Store: statetest.Shed, Path: "priv"}
	mustApply(t, db, byApplication(target, createObject("press")), byApplication(target, destroyObject("press")))
	for _, c := range []command.Command{
		createPair("x", "y"), updateObject("a", 1, compromiseObject), destroyObject("a"), recoverObject("press"),
		statetest.NewKMIPObject("ten-b", "priv"),
	} {
		requireRefused(t, db, byApplication(target, c), fault.Forbidden)
	}
}

func TestKMIPObjectQuotas(t *testing.T) {
	for _, scope := range []struct {
		name, tenant, store string
		objects, bytes      int
	}{{"store", "ten-a", statetest.Shed, 125_000, 128 << 20}, {"tenant", "ten-a", "", 250_000, 256 << 20}, {"cluster", "", "", 1_000_000, 1 << 30}} {
		for count, room := range map[string]int{countKMIPObjects: scope.objects - 1, countKMIPBytes: scope.bytes - 9} {
			db := objectWorld(t)
			setRecordCount(db, count, scope.tenant, scope.store, room)
			mustApply(t, db, createObject("b"))
			mustApply(t, db, updateObject("b", 1, func(o *entity.KMIPObject) { compromiseObject(o); o.RevocationMessage = "leaked" }))
			mustApply(t, db, destroyObject("b"), recoverObject("b"), destroyObject("b"))
			if out := applyAll(t, db, createObject("c"))[0]; out.Cause != command.CauseQuota || !strings.HasPrefix(out.Detail, "the "+scope.name) {
				t.Errorf("%s of the %s: %+v", count, scope.name, out)
			}
			mustApply(t, db, shredDue, createObject("c"))
		}
	}
	db := objectWorld(t)
	if n := tenantA(db).KMIPObjectCount(statetest.Shed); n != 1 || countRecords(db.Txn(false), tableSecretVersions, "ten-a", "") != 0 {
		t.Errorf("the store has %d objects, or they count as secrets", n)
	}
	mustApply(t, db, updateObject("a", 1, unchangedObject, "disk", "tape"), destroyObject("a"), createObject("b", "disk"))
	mustApply(t, db, recoverObject("a"), destroyObject("a"), destroyObject("b"), shredDue, deleteShed)
	for _, count := range []string{countKMIPObjects, countKMIPBytes, countKMIPTombstones} {
		if n := countRecords(db.Txn(false), count, "ten-a", ""); n != 0 {
			t.Errorf("%s is %d after everything was deleted", count, n)
		}
	}
}

func TestOldestTombstoneIsPruned(t *testing.T) {
	for tenant, limit := range map[string]int{"ten-a": tombstonesPerTenant, "": tombstonesPerCluster} {
		db := objectWorld(t)
		older, before := takeBackup(t, db), NewView(db, 50)
		setRecordCount(db, countKMIPTombstones, tenant, "", limit-1)
		later := statetest.Changed(destroyObject("0"), func(c *command.DestroyKMIPObject) { c.At, c.Wait = c.At+1, c.Wait-1 })
		mustApply(t, db, destroyObject("a"), shredDue, createObject("0"), later, shredDue)
		if got := describeShed(NewView(db, 0)); got != "0 destroyed erased" {
			t.Errorf("got %q, want only the newer tombstone", got)
		}
		for _, restored := range []*View{
			restoreConsistently(t, older, NewView(db, 60)),
			restoreConsistently(t, takeBackup(t, db), NewView(rebuiltFrom(t, older, "cls_new"), 60)),
		} {
			if got := describeShed(restored); !strings.HasSuffix(got, "a destroyed") {
				t.Errorf("restored %q, want a to be destroyed and recoverable", got)
			}
		}
		// If an earlier release rebuilt the site, nothing shows that the backup's state ever had the object.
		if plan := mustPlan(takeBackup(t, db), before); plan.Skipped.Count != 1 || plan.Changed.Count != 0 {
			t.Errorf("the plan is %+v, want the object to be kept and reported", plan)
		}
	}
}

func TestRestoreOfKMIPObjects(t *testing.T) {
	emptyShed := []command.Command{destroyObject("a"), shredDue, deleteShed}
	kvShed := statetest.Changed(statetest.NewKMIPStore("ten-a", "store-2"), func(c *command.CreateSecretStore) { c.Store.KMIP = false })
	intoShed := statetest.Changed(writeDB(1), func(c *command.PutSecret) { c.Version.Store = statetest.Shed })
	for name, c := range map[string]struct {
		// Both sites start from objectWorld. The backup of each is restored over the other.
		here, there         []command.Command
		overHere, overThere string
	}{
		"newer object": {[]command.Command{createObject("b", "tape")}, nil, "a active disk, b active tape", "a active disk, b active tape"},
		"compromised":  {[]command.Command{updateObject("a", 1, compromiseObject)}, nil, "a compromised", "a compromised"},
		"name reused": {
			[]command.Command{destroyObject("a"), createObject("b", "disk")}, nil, "a destroyed, b active disk", "a destroyed, b active disk",
		},
		"erased":        {[]command.Command{destroyObject("a"), shredDue}, nil, "a destroyed erased", "a destroyed"},
		"store deleted": {emptyShed, nil, "", "a destroyed"},
		"recovered": {
			[]command.Command{destroyObject("a"), recoverObject("a")}, []command.Command{destroyObject("a")}, "a active disk", "a destroyed",
		},
		"compromised on one site, edited on the other": {
			[]command.Command{updateObject("a", 1, compromiseObject, "disk")},
			[]command.Command{updateObject("a", 1, unchangedObject), updateObject("a", 2, unchangedObject, "tape")},
			"a compromised tape", "a compromised tape",
		},
		"same name on both sites": {
			[]command.Command{createObject("b", "tape")}, []command.Command{createObject("c", "tape")},
			"a active disk, b active tape, c active tape (c)", "a active disk, b active tape (b), c active tape",
		},
		"store of another kind": {append(slices.Clone(emptyShed), kvShed, intoShed), nil, "db secret", "a destroyed"},
	} {
		t.Run(name, func(t *testing.T) {
			here, there := objectWorld(t), objectWorld(t)
			mustApply(t, here, c.here...)
			mustApply(t, there, c.there...)
			backup := takeBackup(t, there)
			if got := describeShed(restoreConsistently(t, backup, NewView(here, 60))); got != c.overHere {
				t.Errorf("got %q, want %q", got, c.overHere)
			}
			if lost, _ := changedBy(backup, NewView(here, 60)); c.there == nil && strings.Contains(strings.Join(lost, "\n"), "KMIP") {
				t.Errorf("reported as lost: %q", lost)
			}
			if got := describeShed(restoreConsistently(t, takeBackup(t, here), NewView(there, 60))); got != c.overThere {
				t.Errorf("in the other direction: got %q, want %q", got, c.overThere)
			}
		})
	}
}

func TestRestoreNeverMakesAKMIPObjectExportable(t *testing.T) {
	here, there := objectWorld(t), objectWorld(t)
	mustApply(t, here, updateObject("a", 1, func(o *entity.KMIPObject) { o.Sensitive, o.NotExtractable = true, true }))
	mustApply(t, there, updateObject("a", 1, unchangedObject), updateObject("a", 2, unchangedObject))
	o := restoreConsistently(t, takeBackup(t, there), NewView(here, 60)).Tenant("ten-a").KMIPObject("a").KMIP
	if !o.Sensitive || !o.NotExtractable {
		t.Errorf("restored %+v", o)
	}
}

func TestRestoreOmitsAStoreOfAnotherKind(t *testing.T) {
	there, here := objectWorld(t), secretWorld(t, 0)
	mustApply(t, there, setPatterns(entity.PatternGrants{Secrets: []entity.SecretGrant{{Store: statetest.Shed, Path: "*", Read: true}}}))
	mustApply(t, here, statetest.Changed(statetest.NewKMIPStore("ten-a", "store-2"), func(c *command.CreateSecretStore) { c.Store.KMIP = false }),
		command.DeleteApplication{Tenant: "ten-a", Application: statetest.AppID("ten-a")})
	backup := takeBackup(t, there)
	after := restoreConsistently(t, backup, NewView(here, 60))
	if got, grants := describeShed(after), after.Tenant("ten-a").Application(statetest.AppID("ten-a")).SecretGrants; got != "" || len(grants) > 0 {
		t.Errorf("restored the objects %q and the grants %v", got, grants)
	}
	if notes, _ := keptBy(backup, NewView(here, 60)); !strings.Contains(strings.Join(notes, "\n"), "another kind") {
		t.Errorf("the report is %q", notes)
	}
}

func TestRestoreOfAKMIPObjectUnderARetiredMasterKey(t *testing.T) {
	there, here := objectWorld(t), secretWorld(t, 0)
	edit(here, func(txn *memdb.Txn) {
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 1, ActiveAt: 1, RetiredAt: 2})
	})
	if got := describeShed(restoreConsistently(t, takeBackup(t, there), NewView(here, 60))); got != "" {
		t.Errorf("got %q, want no object", got)
	}
}

// BenchmarkKMIPObjects creates 100,000 named AES keys, and reports the time and memory per key.
func BenchmarkKMIPObjects(b *testing.B) {
	const n = 100_000
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for b.Loop() {
		db, before := New(), heap()
		edit(db, func(txn *memdb.Txn) { put(txn, tableSecretStores, &createShed.Store) })
		for i := range n {
			id := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i)))[:36]
			c, err := command.Decode(statetest.Encoded(changedObject(id, func(n *command.NewKMIPObject) {
				n.Version.Sealed, n.Version.Size = make([]byte, 93), 32
			}, fmt.Sprint("volume-", i))))
			edit(db, func(txn *memdb.Txn) {
				if out := ruleOf(c).apply(txn, c); err != nil || out.Refused != 0 {
					b.Fatalf("apply: got %v, %+v, want success", err, out)
				}
			})
		}
		b.ReportMetric((heap()-before)/n, "heap-B/object")
		runtime.KeepAlive(db)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/n/float64(b.N), "ns/object")
}

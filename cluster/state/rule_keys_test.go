package state

import (
	"fmt"
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// seedKeys returns commands that add a record to each key table.
func seedKeys() []command.Command {
	first := statetest.NewLegacy("ten-a", "apple", statetest.LegacyOne, 1)
	first.Masters, first.Import = []keys.LegacyMaster{statetest.NewMaster("ten-a", 1)}, statetest.ImportHSM
	return []command.Command{
		statetest.NewKey("ten-a", "apple", "seal", statetest.KeyID("apple", 20)), statetest.NewImport("ten-a", statetest.ImportOne, 10, 5000), statetest.HSMImport("ten-a", statetest.ImportHSM, 1, 5000), first,
		statetest.HSMImport("ten-a", statetest.ImportHSM, 1, 5000),
	}
}

// withMaster returns a command that imports a deployment with its master key.
func withMaster(change func(*keys.LegacyMaster)) command.ImportLegacy {
	c := statetest.NewLegacy("ten-a", "apple", "key_apple_00000002", 7)
	m := statetest.NewMaster("ten-a", 7)
	change(&m)
	c.Masters, c.Import = []keys.LegacyMaster{m}, statetest.ImportHSM
	return c
}

func objectRotation(number uint32, key int) command.RotateKey {
	return command.RotateKey{Version: statetest.NewNamedKeyVersion("ten-a", "apple", "seal", number, statetest.KeyID("apple", key))}
}

func TestApplyRefusesKeys(t *testing.T) {
	fresh := statetest.NewKey("ten-a", "apple", "other", statetest.KeyID("apple", 30))
	legacy := statetest.NewLegacy("ten-a", "apple", "key_apple_00000002", 1)
	for name, c := range map[string]struct {
		command command.Command
		want    fault.Kind
	}{
		"key: used name":         {statetest.NewKey("ten-a", "apple", "seal", statetest.KeyID("apple", 30)), fault.Conflict},
		"key: used id":           {statetest.NewKey("ten-a", "apple", "other", statetest.KeyID("apple", 20)), fault.Conflict},
		"key: id of a context's": {statetest.NewKey("ten-a", "apple", "other", statetest.KeyID("apple", 3)), fault.Conflict},
		"key: no context":        {statetest.NewKey("ten-a", "pear", "other", statetest.KeyID("pear", 30)), fault.NotFound},
		"key: no tenant":         {statetest.NewKey("ten-z", "apple", "other", statetest.KeyID("apple", 30)), fault.NotFound},
		"key: begins disabled":   {statetest.Changed(fresh, func(c *command.CreateKey) { c.NamedKey.Disabled = true }), fault.Malformed},
		"key: two versions":      {statetest.Changed(fresh, func(c *command.CreateKey) { c.NamedKey.Versions = 2 }), fault.Malformed},
		"key: other active":      {statetest.Changed(fresh, func(c *command.CreateKey) { c.NamedKey.ActiveKey = statetest.KeyID("apple", 31) }), fault.Malformed},
		"key: bad name":          {statetest.NewKey("ten-a", "apple", "No", statetest.KeyID("apple", 30)), fault.Malformed},
		"key: wrong purpose":     {statetest.Changed(fresh, func(c *command.CreateKey) { c.NamedKey.Purpose = keys.PurposeMAC }), fault.Malformed},
		"key: other algorithm":   {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.Algorithm = algs.ECDSAP256 }), fault.Malformed},
		"key: other protection":  {statetest.Changed(fresh, func(c *command.CreateKey) { c.NamedKey.Protection = keys.HSM }), fault.Malformed},
		"key: no material":       {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.Sealed = nil }), fault.Malformed},
		"key: other context":     {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.Context = statetest.SecretContext }), fault.Malformed},
		"key: other object":      {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.KeyName = "seal" }), fault.Malformed},
		"key: leased":            {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.Leased = 1 }), fault.Malformed},
		"key: number 2":          {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.Number = 2 }), fault.Conflict},
		"key: imported, no pair": {statetest.Changed(fresh, func(c *command.CreateKey) { c.Version.Imported = true }), fault.Malformed},
		"key: pair, not marked":  {statetest.Changed(fresh, func(c *command.CreateKey) { c.Import = statetest.ImportOne }), fault.Malformed},
		"key: unknown pair":      {statetest.Changed(statetest.Imported(fresh), func(c *command.CreateKey) { c.Import = statetest.ImportTwo }), fault.NotFound},
		"key: expired pair":      {statetest.Changed(statetest.Imported(fresh), func(c *command.CreateKey) { c.Version.CreatedAt = 5001 }), fault.Conflict},
		"key: pair of the token": {statetest.Changed(statetest.Imported(fresh), func(c *command.CreateKey) {
			c.NamedKey.Protection, c.NamedKey.Algorithm, c.Version.Algorithm = keys.HSM, algs.ECDSAP256, algs.ECDSAP256
			c.Version.Wrapped, c.Version.Sealed = c.Version.Sealed, nil
		}), fault.Conflict},
		"context: version of a key": {statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), func(c *command.CreateContext) {
			c.Version.KeyName, c.Version.Sealed, c.Version.Salt = "seal", statetest.Fill(9, 1), nil
		}), fault.Malformed},
		"rotate key: same number":   {objectRotation(1, 30), fault.Conflict},
		"rotate key: too high":      {objectRotation(3, 30), fault.Conflict},
		"rotate key: unknown":       {statetest.Changed(objectRotation(2, 30), func(c *command.RotateKey) { c.Version.KeyName = "none" }), fault.NotFound},
		"rotate key: other tenant":  {statetest.Changed(objectRotation(2, 30), func(c *command.RotateKey) { c.Version.Tenant = "ten-b" }), fault.NotFound},
		"rotate key: unknown pair":  {statetest.Changed(objectRotation(2, 30), func(c *command.RotateKey) { c.Import, c.Version.Imported = statetest.ImportTwo, true }), fault.NotFound},
		"legacy: no tenant's id":    {command.ImportLegacy{}, fault.Malformed},
		"legacy: number 0 alone":    {statetest.Changed(withMaster(func(m *keys.LegacyMaster) { m.Number = 0 }), func(c *command.ImportLegacy) { c.Keys = nil }), fault.Malformed},
		"disable: unknown":          {command.SetKeyDisabled{Tenant: "ten-b", Name: "seal", Disabled: true}, fault.NotFound},
		"import: used":              {statetest.NewImport("ten-a", statetest.ImportOne, 10, 5000), fault.Conflict},
		"import: no tenant":         {statetest.NewImport("ten-z", statetest.ImportTwo, 10, 5000), fault.NotFound},
		"import: ends at once":      {statetest.NewImport("ten-a", statetest.ImportTwo, 10, 10), fault.Malformed},
		"import: bad id":            {statetest.NewImport("ten-a", "import_1", 10, 5000), fault.Malformed},
		"legacy: no such master":    {statetest.NewLegacy("ten-a", "apple", "key_apple_00000002", 2), fault.Malformed},
		"legacy: other's master":    {statetest.NewLegacy("ten-b", statetest.SecretContext, "key_apple_00000002", 1), fault.Malformed},
		"legacy: no context":        {statetest.NewLegacy("ten-a", "pear", "key_apple_00000002", 1), fault.NotFound},
		"legacy: id of ours":        {statetest.NewLegacy("ten-a", "apple", statetest.KeyID("apple", 3), 1), fault.Conflict},
		"legacy: another, same id":  {statetest.Changed(statetest.NewLegacy("ten-a", "apple", statetest.LegacyOne, 1), func(c *command.ImportLegacy) { c.Keys[0].Number = 2 }), fault.Conflict},
		"legacy: named twice":       {statetest.Changed(legacy, func(c *command.ImportLegacy) { c.Keys = append(c.Keys, c.Keys[0]) }), fault.Malformed},
		"legacy: active":            {statetest.Changed(statetest.NewLegacy("ten-a", "apple", "key_apple_00000002", 1), func(c *command.ImportLegacy) { c.Keys[0].State = keys.Active }), fault.Malformed},
		"legacy: other tenant's":    {statetest.Changed(statetest.NewLegacy("ten-a", "apple", "key_apple_00000002", 1), func(c *command.ImportLegacy) { c.Keys[0].Tenant = "ten-b" }), fault.Malformed},
		"legacy: used master":       {withMaster(func(m *keys.LegacyMaster) { m.Number = 1 }), fault.Conflict},
		"legacy: master of another": {withMaster(func(m *keys.LegacyMaster) { m.Tenant = "ten-b" }), fault.Malformed},
		"legacy: master number 0":   {withMaster(func(m *keys.LegacyMaster) { m.Number = 0 }), fault.Malformed},
		"legacy: no KCV":            {withMaster(func(m *keys.LegacyMaster) { m.KCV = nil }), fault.Malformed},
		"legacy: not wrapped":       {withMaster(func(m *keys.LegacyMaster) { m.Wrapped = nil }), fault.Malformed},
		"legacy: too late":          {withMaster(func(m *keys.LegacyMaster) { m.CreatedAt = 5001 }), fault.Conflict},
		"legacy: pair of a node":    {statetest.Changed(withMaster(func(*keys.LegacyMaster) {}), func(c *command.ImportLegacy) { c.Import = statetest.ImportOne }), fault.Conflict},
		"legacy: master, no pair":   {statetest.Changed(withMaster(func(*keys.LegacyMaster) {}), func(c *command.ImportLegacy) { c.Import = "" }), fault.Malformed},
		"legacy: two masters": {statetest.Changed(legacy, func(c *command.ImportLegacy) {
			c.Masters = []keys.LegacyMaster{statetest.NewMaster("ten-a", 2), statetest.NewMaster("ten-a", 3)}
		}), fault.Malformed},
		"legacy: unknown import": {statetest.Changed(legacy, func(c *command.ImportLegacy) { c.Import = statetest.ImportTwo }), fault.NotFound},
		"legacy: no tenant":      {command.ImportLegacy{Tenant: "ten-z"}, fault.NotFound},
	} {
		t.Run(name, func(t *testing.T) {
			db := seeded(t)
			applyAll(t, db, seedKeys()...)
			before := NewView(db, 0).Digest()
			out := applyAll(t, db, c.command)[0]
			if out.Refused != c.want {
				t.Fatalf("got %v, want %v", out, c.want)
			}
			if NewView(db, 0).Digest() != before {
				t.Fatal("a refused command changed the state")
			}
		})
	}
}

func TestKeysLiveAndRotate(t *testing.T) {
	db := seeded(t)
	commands := append(seedKeys(), objectRotation(2, 21), command.SetKeyDisabled{Tenant: "ten-a", Name: "seal", Disabled: true})
	for i, out := range applyAll(t, db, commands...) {
		if out.Refused != 0 {
			t.Fatalf("command %d: %+v", i, out)
		}
	}
	v := NewView(db, 0)
	a, b := v.Tenant("ten-a"), v.Tenant("ten-b")
	o := a.NamedKey("seal")
	if o == nil || !o.Disabled || o.Versions != 2 || o.ActiveKey != statetest.KeyID("apple", 21) || len(a.NamedKeys()) != 1 {
		t.Fatalf("named key: got %+v, want a single, disabled key with 2 versions and the newest active", o)
	}
	if old := a.Version(statetest.KeyID("apple", 20)); old.State != keys.Deactivated || old.DeactivatedAt != 2000 {
		t.Fatalf("the version before: %+v", old)
	}
	if len(a.NamedKeyVersions("seal")) != 2 || len(a.NamedKeyVersions("sea")) != 0 || len(a.NamedKeyVersions("apple")) != 0 {
		t.Fatal("the versions of the key are wrong")
	}
	if b.NamedKey("seal") != nil || len(b.NamedKeys()) != 0 || len(b.NamedKeyVersions("seal")) != 0 || b.Import(statetest.ImportOne) != nil ||
		b.LegacyKey(statetest.LegacyOne) != nil || b.LegacyMaster(1) != nil || len(b.LegacyMasters()) != 0 {
		t.Fatal("a tenant finds what belongs to another")
	}
	if a.LegacyKey(statetest.LegacyOne) == nil || a.LegacyMaster(1) == nil || a.LegacyMaster(2) != nil || v.LegacyMasters() != 1 {
		t.Fatal("what was imported is not found")
	}
}

// TestImportIsSingleUse checks that an import key pair is single-use and expires.
func TestImportIsSingleUse(t *testing.T) {
	db := seeded(t)
	applyAll(t, db, seedKeys()...)
	one := statetest.Imported(statetest.NewKey("ten-a", "apple", "one", statetest.KeyID("apple", 30)))
	two := statetest.Imported(statetest.NewKey("ten-a", "apple", "two", statetest.KeyID("apple", 31)))
	out := applyAll(t, db, one, two, statetest.NewImport("ten-a", statetest.ImportTwo, 10, 20), statetest.NewImport("ten-a", statetest.ImportOne, 21, 30))
	if out[0].Refused != 0 || out[1].Refused != fault.NotFound || out[2].Refused != 0 || out[3].Refused != 0 {
		t.Fatalf("outcomes: got %+v, want success, NotFound, success, success", out)
	}
	if a := NewView(db, 0).Tenant("ten-a"); a.Import(statetest.ImportTwo) != nil || a.Import(statetest.ImportOne) == nil {
		t.Fatal("an import that ended is still there, or a new one is not")
	}
}

// TestLegacyImportMayBeRepeated checks that importing the same rows again is a no-op, not a conflict.
func TestLegacyImportMayBeRepeated(t *testing.T) {
	db := seeded(t)
	applyAll(t, db, seedKeys()...)
	before := NewView(db, 0).Digest()
	again := statetest.NewLegacy("ten-a", "apple", statetest.LegacyOne, 1)
	again.Keys[0].CreatedAt = 99
	if out := applyAll(t, db, again)[0]; out.Refused != 0 {
		t.Fatalf("outcome: got %+v, want success", out)
	}
	if NewView(db, 0).Digest() != before {
		t.Fatal("a repeated import changed the state")
	}
	// ImportLegacy also consumes the import key pair that it uses.
	more := statetest.NewLegacy("ten-a", "apple", "key_apple_00000002", 1)
	more.Import = statetest.ImportHSM
	if out := applyAll(t, db, more, more); out[0].Refused != 0 || out[1].Refused != fault.NotFound {
		t.Fatalf("outcomes: got %+v, want success, then NotFound", out)
	}
}

func TestInvariant17ImportKeepsWhatItReplaces(t *testing.T) {
	const id = "key_orchard_a1b2c3d4"
	as := func(tenant string) command.ImportLegacy {
		c := statetest.NewLegacy("ten-a", statetest.Orchard, id, 1)
		c.Keys[0].OriginalTenant = tenant
		return c
	}
	tenants := func(db *memdb.MemDB) (list []string) {
		for _, id := range keys.LegacyIDs(id) {
			if k := tenantA(db).LegacyKey(id); k != nil {
				list = append(list, k.OriginalTenant)
			}
		}
		return list
	}
	old := worldAtProtocol(t, 4)
	if mustApply(t, old, as("a")); !slices.Equal(tenants(old), []string{"a"}) {
		t.Errorf("the result %q differs from that of the previous release", tenants(old))
	}
	db := stampedWorld(t)
	original, site := tenants(db)[0], rebuiltFrom(t, takeBackup(t, db), "cls_new")
	mustApply(t, db, as("a"), as("b"), as("a"), as("b"), as("c"))
	if out := applyAll(t, db, as("d"))[0]; out.Refused != fault.Conflict || !slices.Equal(tenants(db), []string{"c", original, "a", "b"}) {
		t.Errorf("%+v leaves %q", out, tenants(db))
	}
	for range 2 {
		site = restoredDB(t, takeBackup(t, db), site)
		if got := slices.Sorted(slices.Values(tenants(site))); !slices.Equal(got, slices.Sorted(slices.Values(tenants(db)))) {
			t.Errorf("a restore leaves %q", got)
		}
	}
	db = stampedWorld(t)
	site = rebuiltFrom(t, takeBackup(t, db), "cls_new")
	mustApply(t, db, as("a"), as("b"))
	mustApply(t, site, as("x"), as("y"))
	if plan := mustPlan(takeBackup(t, db), NewView(site, 60)); plan.Added.Count != 1 || plan.Skipped.Count != 1 {
		t.Errorf("with one free ID for two lost versions, the plan is %+v", plan)
	}
}

// TestLegacyPairMayBeSealedAgain checks that a repeated import may carry a different ciphertext of the same length,
// because encryption is randomized.
func TestLegacyPairMayBeSealedAgain(t *testing.T) {
	pair := func(n int, b byte) command.ImportLegacy {
		c := statetest.NewLegacy("ten-a", "apple", "key_apple_00000003", 1)
		c.Keys[0].Algorithm, c.Keys[0].Sealed = algs.AES256GCMMLKEM768, statetest.Fill(n, b)
		return c
	}
	db := seeded(t)
	mustApply(t, db, seedKeys()...)
	mustApply(t, db, pair(90, 1))
	before := NewView(db, 0).Digest()
	mustApply(t, db, pair(90, 1), pair(90, 2))
	if out := applyAll(t, db, pair(91, 1))[0]; out.Refused != fault.Conflict {
		t.Fatalf("outcome: got %+v, want Conflict", out)
	}
	if NewView(db, 0).Digest() != before {
		t.Fatal("the first record did not stay")
	}
}

// TestHybridContextNeedsItsPair checks that versions of a context that uses key encapsulation must have a stored key
// pair and no salt.
func TestHybridContextNeedsItsPair(t *testing.T) {
	hybrid := statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), func(c *command.CreateContext) {
		c.Context.Algorithm, c.Version.Algorithm = algs.X25519MLKEM768AES256GCM, algs.X25519MLKEM768AES256GCM
	})
	good := statetest.Changed(hybrid.(command.CreateContext), func(c *command.CreateContext) {
		c.Version.Salt, c.Version.Public, c.Version.Sealed = nil, statetest.Fill(9, 1), statetest.Fill(9, 2)
	})
	out := applyAll(t, seeded(t), hybrid, good)
	if out[0].Refused != fault.Malformed || out[1].Refused != 0 {
		t.Fatalf("outcomes: got %+v, want Malformed, then success", out)
	}
}

// TestPendingImportsAreBounded checks the per-tenant limit on pending imports before protocol version 3. Expired
// imports and those of other tenants do not count.
func TestPendingImportsAreBounded(t *testing.T) {
	db := seeded(t)
	id := func(i int) string { return fmt.Sprintf("import_%016x", i) }
	for i := range maxImportsPerUser {
		if out := applyAll(t, db, statetest.NewImport("ten-a", id(i), 10, 20+int64(i)), statetest.NewImport("ten-b", id(i), 10, 20)); out[0].Refused != 0 || out[1].Refused != 0 {
			t.Fatalf("import %d: got %+v, want success in both tenants", i, out)
		}
	}
	out := applyAll(t, db, statetest.NewImport("ten-a", id(100), 15, 30), statetest.NewImport("ten-a", id(100), 21, 30), statetest.NewImport("ten-a", id(101), 21, 30))
	if out[0].Refused != fault.Conflict || out[1].Refused != 0 || out[2].Refused != fault.Conflict {
		t.Fatalf("outcomes: got %+v, want Conflict, success, Conflict", out)
	}
}

// TestImportedKeysUsedBeforeTheyWereCounted covers keys imported before protocol version 3. Their decryptions were not
// counted, so they appear unused after the upgrade.
func TestImportedKeysUsedBeforeTheyWereCounted(t *testing.T) {
	const upgraded, wait = 1000, 500
	for name, c := range map[string]struct {
		at   int64
		want fault.Kind
	}{
		"within the waiting period": {upgraded + wait - 1, fault.KeyState},
		"after it":                  {upgraded + wait, 0},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			for _, m := range NewView(db, 0).ActiveMembers() {
				mustApply(t, db, command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: 3})
			}
			mustApply(t, db, statetest.ByOwner(command.FinalizeVersion{Version: 3}, func(g *command.Guarded) { g.At = upgraded }))
			edit(db, func(txn *memdb.Txn) {
				out := destroyLegacy(txn, command.DestroyLegacy{Tenant: "ten-a", Master: 1, At: c.at, Wait: wait, Reason: "over"})
				if out.Refused != c.want {
					t.Errorf("outcome: got %+v, want Refused %v", out, c.want)
				}
			})
		})
	}
}

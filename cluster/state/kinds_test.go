package state

import (
	"encoding/binary"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// plainBytes lists the byte fields that hold no sealed or wrapped key, as "Type.Field".
var plainBytes = []string{
	// Public keys, certificates and signatures.
	"Application.Certificate", "Application.PublicKey", "AuditLog.Checkpoint", "Authority.Certificate",
	"ClientKey.PublicKey", "Cluster.CACertificate", "Custodians.PublicKey", "Import.Public", "IssuerKey.PublicKey",
	"Join.JoinKey", "Join.NodeKey", "KMIPCertificate.DER", "MasterRequest.JoinKey", "MasterRequest.NodeKey",
	"MasterRequest.Signature", "Overlap.Certificate", "Overlap.PublicKey", "Passkey.PublicKey", "Version.Public",
	"Certificate.DER", "ObjectLabel.ID",
	// Hashes and check values.
	"Cluster.Credential", "Cluster.MasterKCV", "CustodianKeys.Proof", "Custodians.Commitments", "KeyCheckValues.Master",
	"KeyCheckValues.WrapPrivate", "KeyCheckValues.WrapSecret", "LegacyMaster.KCV", "ObjectMaterial.Digest",
	"RefreshFamily.Previous",
	// Other data. The only keys in a command that awaits approval are adopted ones, which need no master key.
	"Approval.Command", "ClusterSettings.Values", "ObjectAttribute.Value", "Passkey.Credential", "Version.Salt",
}

// otherNumbers lists the names of the int64 fields that schedule no destruction. Names that end in "edAt" record a past
// event and need no entry.
var otherNumbers = []string{
	// Past events.
	"ActiveAt", "At", "BeganAt", "FingerprintsSince", "HeldAt", "LastLookup", "LastProcess", "LastProtect", "LeftAt",
	"LegacyUsesSince", "MadeAt", "OperatorEnded", "PrunedThrough", "SeenAt", "Since", "Until",
	// The date that forcing restores, which must not be postponed.
	"Due",
	// Validity periods.
	"ActivationAt", "DeactivationAt", "ExpiresAt", "From", "NotAfter", "NotBefore", "PreviousExpiresAt",
	"EarlierKeysExpire", "ProcessStartAt", "ProtectStopAt", "SessionEnds", "To",
	// Durations and amounts.
	"Bytes", "DeleteAfter", "DestroyWait", "Fenced", "MaxTTL", "Size", "TTL", "Took",
}

// recordField is a field of a record or of a struct in it.
type recordField struct {
	path, name string // such as "APIAuthority.Key" and "Authority.Key"
	value      reflect.Value
}

// fieldsOf returns the fields of a record, including nested ones. It gives each pointer, list and map one element.
func fieldsOf(record any) (fields []recordField) {
	var walk func(f recordField, within []reflect.Type)
	walk = func(f recordField, within []reflect.Type) {
		v := f.value
		switch kind := v.Kind(); {
		case slices.Contains(within, v.Type()): // a recursive type
		case kind == reflect.Struct:
			for field := range v.Type().Fields() {
				if field.IsExported() {
					path := strings.TrimPrefix(f.path+"."+field.Name, ".")
					walk(recordField{path, v.Type().Name() + "." + field.Name, v.FieldByIndex(field.Index)}, append(within, v.Type()))
				}
			}
		case kind == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			walk(recordField{f.path, f.name, v.Elem()}, within)
		case kind == reflect.Map:
			walk(recordField{f.path, f.name, reflect.New(v.Type().Elem()).Elem()}, within)
		case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fallthrough
		case kind == reflect.Array && v.Type().Elem().Kind() != reflect.Uint8:
			walk(recordField{f.path, f.name, v.Index(0)}, within)
		default:
			fields = append(fields, f)
		}
	}
	walk(recordField{value: reflect.ValueOf(record).Elem()}, nil)
	return fields
}

// underGeneration returns bytes that parse as both a sealed and a wrapped key of a master key generation.
func underGeneration(generation uint32) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0xFF}, generation), statetest.Fill(40, 1)...)
}

// TestEveryTableIsDeclared requires a declaration for each table name in the source and in the schema, except for
// derived data.
func TestEveryTableIsDeclared(t *testing.T) {
	testenv.Convention(t)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	names, constant := map[string]bool{}, regexp.MustCompile(`^table[A-Z]`)
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if v, ok := node.(*ast.ValueSpec); ok && len(v.Values) == 1 && constant.MatchString(v.Names[0].Name) {
				if literal, ok := v.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
					names[template(literal)] = true
				}
			}
		}
	}
	if len(names) < len(tables) {
		t.Fatalf("found %d table names in the source, but %d tables are declared", len(names), len(tables))
	}
	for name := range newSchema() {
		names[name] = true
	}
	for name := range names {
		if tablesByName[name] == nil && legacyTables[name] == nil && name != tableRecordCounts {
			t.Errorf("table %s is not declared; add it to a kinds_*.go file", name)
		}
	}
}

// TestEveryOwnerIsDeclared requires that a record with a Tenant field belongs to that tenant, and that tenant deletion
// can reach it.
func TestEveryOwnerIsDeclared(t *testing.T) {
	testenv.Convention(t)
	for _, table := range tables {
		record, want := table.newRecord(), ""
		if f := reflect.ValueOf(record).Elem().FieldByName("Tenant"); f.IsValid() {
			want = "ten-a"
			f.SetString(want)
		}
		if tenant, noun, _ := table.describe(record); tenant != want || noun == "" {
			t.Errorf("table %s: tenant %q and noun %q, want tenant %q and a noun", table.name, tenant, noun, want)
		}
		d := table.tenantDeletion
		if d.index != "" && table.indexes[d.index] == nil {
			t.Errorf("table %s is deleted by index %s, which it lacks", table.name, d.index)
		}
		if d.with != "" && tableNamed(d.with).tenantDeletion.cascade == nil {
			t.Errorf("table %s is deleted with table %s, which has no cascade", table.name, d.with)
		}
	}
}

// TestEveryEncryptedFieldIsDeclared requires a decision for each byte field, whatever its name, and that each field
// under a master key blocks that key's retirement.
func TestEveryEncryptedFieldIsDeclared(t *testing.T) {
	testenv.Convention(t)
	for _, table := range tables {
		underMaster, underOther := table.declaration.(keyFieldLister).keyFields()
		missing := slices.Concat(underMaster, underOther)
		record := table.newRecord()
		for _, f := range fieldsOf(record) {
			if f.value.Kind() != reflect.Slice {
				continue
			}
			missing = slices.DeleteFunc(missing, func(path string) bool { return path == f.path })
			switch {
			case slices.Contains(underMaster, f.path):
				f.value.SetBytes(underGeneration(7))
				if got := table.generationsOf(record); !slices.Contains(got, 7) {
					t.Errorf("table %s: with %s under generation 7, the record needs generations %v", table.name, f.path, got)
				}
				f.value.SetZero()
			case !slices.Contains(underOther, f.path) && !slices.Contains(plainBytes, f.name):
				t.Errorf("table %s: declare %s as key material, or add %q to plainBytes", table.name, f.path, f.name)
			}
		}
		if len(missing) > 0 {
			t.Errorf("table %s declares the fields %v, which its records lack", table.name, missing)
		}
	}
}

// TestEveryDeadlineIsDeclared requires a decision for each field that can hold a time in the future.
func TestEveryDeadlineIsDeclared(t *testing.T) {
	testenv.Convention(t)
	for _, table := range tables {
		record := table.newRecord()
		for _, f := range fieldsOf(record) {
			_, name, _ := strings.Cut(f.name, ".")
			if f.value.Kind() != reflect.Int64 || strings.HasSuffix(name, "edAt") || slices.Contains(otherNumbers, name) {
				continue
			}
			if f.value.Addr().Interface() != any(table.deadlineOf(record)) {
				t.Errorf("table %s: declare %s as its deadline, or add %q to otherNumbers", table.name, f.path, name)
			}
		}
	}
}

func TestIncompleteDeclarationsAreRejected(t *testing.T) {
	type kind = recordKind[keys.Version]
	for name, change := range map[string]func(*kind){
		"":                        func(*kind) {},
		"number taken":            func(k *kind) { k.number = 1 },
		"no display name":         func(k *kind) { k.display = nil },
		"quota omitted":           func(k *kind) { k.quota = nil },
		"deadline omitted":        func(k *kind) { k.deadline = nil },
		"declared and absent":     func(k *kind) { k.none |= noCheck },
		"tenant deletion omitted": func(k *kind) { k.tenantDeletion = tenantDeletion{} },
		"inventory omitted":       func(k *kind) { k.material.inventory = nil },
	} {
		k := versionKind()
		k.number, k.name = 255, "new"
		change(&k)
		if err := k.validate(); (err == nil) != (name == "") {
			t.Errorf("case %q: validate returned %v", name, err)
		}
	}
}

func TestCheckOfOneRecord(t *testing.T) {
	view, policies := NewView(world(t), 0), tableNamed(tablePolicies)
	if got := policies.check(view, nil, &entity.Policy{Tenant: "ten-a", Name: "hours"}); len(got) != 0 {
		t.Errorf("a valid policy has the problems %q", got)
	}
	orphan := &entity.Policy{Tenant: "ten-z", Name: "hours"}
	for _, visible := range []bool{true, false} {
		got := policies.check(view, func(string) bool { return visible }, orphan)
		if len(got) != 1 || strings.Contains(got[0], "hours") != visible {
			t.Errorf("a policy without a tenant has the problems %q; names visible: %v", got, visible)
		}
	}
}

// TestEveryDeadlineIsFoundAndPostponed schedules a record of each kind that has a deadline.
func TestEveryDeadlineIsFoundAndPostponed(t *testing.T) {
	for _, table := range tables {
		if table.deadlineOf(table.newRecord()) == nil {
			continue
		}
		db := world(t)
		editFirst(t, db, table, func(record any) { *table.deadlineOf(record) = 100 })
		expect := func(tenant string, at int64, want int) {
			t.Helper()
			if got := NewView(db, 0).DueBy(tenant, at); len(got) != want {
				t.Errorf("table %s: %d records of %s are due by %d, want %d", table.name, len(got), tenant, at, want)
			}
		}
		expect("ten-a", 99, 0)
		expect("ten-a", 100, 1)
		expect("ten-b", 100, 0)
		mustApply(t, db, command.PostponeDeletions{Until: 99, By: 5}, command.PostponeDeletions{Until: 100, By: 50})
		expect("ten-a", 149, 0)
		expect("ten-a", 150, 1)
	}
}

// TestEverySealedKeyIsFoundAndReplaced follows a key of each kind that is re-encrypted from SealedKeys back to its record.
func TestEverySealedKeyIsFoundAndReplaced(t *testing.T) {
	for _, table := range tables {
		if table.resealedIn() == 0 {
			continue
		}
		db := world(t)
		fields, _ := table.declaration.(keyFieldLister).keyFields()
		editFirst(t, db, table, func(record any) {
			reflect.ValueOf(record).Elem().FieldByName(fields[0]).SetBytes(underGeneration(7))
		})
		under := func(tenant string, generation uint32) (found []command.ResealedKey) {
			for _, k := range NewView(db, 0).SealedKeys(tenant, func(g uint32) bool { return g == generation }) {
				found = append(found, k)
			}
			return found
		}
		found := under("ten-a", 7)
		if other := under("ten-b", 7); len(found) != 1 || len(other) != 0 {
			t.Fatalf("table %s: found %d keys in the tenant and %d in another, want 1 and 0", table.name, len(found), len(other))
		}
		k := found[0]
		k.Sealed = underGeneration(8)
		edit(db, func(txn *memdb.Txn) {
			_, set := sealedKeyField(txn, &k)
			set()
		})
		if needs := NewView(db, 0).MasterNeeds(0); len(needs[7]) != 0 || len(needs[8]) != 1 || len(under("ten-a", 8)) != 1 {
			t.Errorf("table %s: after re-encryption under generation 8, the needs are %v", table.name, needs)
		}
	}
}

// editFirst replaces the first record of ten-a in a table with a changed copy.
func editFirst(t *testing.T, db *memdb.MemDB, of table, change func(record any)) {
	t.Helper()
	for record := range allRecords(db.Txn(false), of.name) {
		if of.tenantOf(record) == "ten-a" {
			next := of.newRecord()
			reflect.ValueOf(next).Elem().Set(reflect.ValueOf(record).Elem())
			change(next)
			edit(db, func(txn *memdb.Txn) { put(txn, of.name, next) })
			return
		}
	}
	t.Fatalf("statetest.World has no record of ten-a in table %s", of.name)
}

// check returns the inconsistencies between a record of the table and the records in view. The record itself need not
// be in view. Names that the filter hides are withheld.
func (t table) check(view *View, names nameFilter, record any) (problems []string) {
	c := &consistencyChecker{view: view, report: &Report{}, names: names, table: t, record: record}
	t.runCheck(c, record)
	return c.report.Problems
}

// keyFieldLister is implemented by every record kind.
type keyFieldLister interface {
	keyFields() (underMasterKeys, underOtherKeys []string)
}

func (k *recordKind[R]) keyFields() (underMasterKeys, underOtherKeys []string) {
	if k.material == nil {
		return nil, nil
	}
	return k.material.fields, k.material.underOtherKeys
}

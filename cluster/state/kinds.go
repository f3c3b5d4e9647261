package state

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// recordKind declares everything that shared code needs to know about the records of type R. The declarations are in
// the files kinds_*.go. A part that does not apply must be listed in the field "none".
type recordKind[R any] struct {
	number  uint8 // identifies the table in snapshots; never change or reuse
	name    string
	id      func(*R) []string // returns the primary key parts
	indexes secondaryIndexes[R]

	// display returns the noun and the name by which reports refer to a record. Neither may be secret.
	display func(*R) (noun, name string)
	// owner returns the IDs of the record's tenant and creator. Either may be empty. Kinds that belong to the cluster
	// have no owner and no tenantDeletion.
	owner          func(*R) (tenant, creator string)
	tenantDeletion tenantDeletion
	quota          *quota
	// check verifies that a record is valid and that everything it refers to exists.
	check    func(*consistencyChecker, *R)
	material *keyMaterial[R]
	deadline *deadline[R]
	recovery recovery[R]
	// packing, if not nil, saves memory in a large table. Pointers to its records must not be compared.
	packing *memdb.Packing
	none    parts
}

// keyMaterial declares the keys that records of type R hold, and their dependence on master keys.
type keyMaterial[R any] struct {
	// fields has the paths of the fields that are sealed or wrapped under a master key, and underOtherKeys those of the
	// fields that are encrypted under any other key. Tests compare both with the record type.
	fields, underOtherKeys []string

	// needs counts the master key generations that one record depends on, which therefore cannot be retired.
	needs func(*R, needCounter)
	// expiry, if not nil, returns the time after which a record no longer blocks a retirement.
	expiry func(*R) int64
	// totalNeeds, if not nil, counts for the whole table, in place of a call of needs for each record.
	totalNeeds func(*memdb.Txn, needCounter)

	// inventory adds a record's key to View.KeyInventory, which is used to find the keys that no backup has.
	inventory func(*R, keys.Inventory)
	// totalInventory, if not nil, adds the keys of the whole table instead.
	totalInventory func(*memdb.Txn, keys.Inventory)
	// keysUnder reports a tenant's keys under a master key generation for Backup.KeysUnder. If reportedLast is set, they
	// follow the keys of the other kinds.
	keysUnder    func(t *TenantView, generation uint32, add reportLine)
	reportedLast bool

	reseal *resealing[R]
	none   parts
}

// parts is a set of the optional parts of a declaration.
type parts uint16

// The first five are parts of a recordKind, and the others of its keyMaterial.
const (
	noOwner parts = 1 << iota
	noQuota
	noCheck
	noMaterial
	noDeadline

	noNeeds
	noInventory
	noKeysUnder
	noReseal
)

// when returns p if the condition holds, and otherwise the empty set.
func (p parts) when(condition bool) parts {
	if condition {
		return p
	}
	return 0
}

// table is a recordKind without its type parameter. Its methods take pointers to records of this table, and panic for
// any other type.
type table struct {
	name           string
	number         uint8
	class          recoveryClass
	hasStamps      bool
	indexes        map[string]*memdb.IndexSchema
	empty          func() any                // returns a pointer to a zero record
	id             func(record any) []string // returns the primary key parts
	quota          *quota                    // nil if there is none
	tenantDeletion tenantDeletion
	declaration
}

// declaration has the methods of a table that depend on the record type. *recordKind implements it. A method for a
// part that the kind lacks does nothing and returns zero values.
type declaration interface {
	// newRecord returns a pointer to an empty record.
	newRecord() any
	// ownerOf returns the IDs of a record's tenant and creator. A tenant record belongs to itself.
	ownerOf(record any) (tenant, creator string)
	// describe returns a record's tenant ID, noun and display name.
	describe(record any) (tenant, noun, name string)
	// deadlineOf returns a pointer into the record, to the time of its scheduled destruction; that time is 0 if none is
	// scheduled. Stored records are shared, so write through the pointer only in a copy.
	deadlineOf(record any) *int64
	// generationsOf returns the master key generations that a record needs, in order, even if the record has expired.
	generationsOf(record any) []uint32

	runCheck(c *consistencyChecker, record any)
	countNeeds(txn *memdb.Txn, at int64, count needCounter)
	inventoryParts(txn *memdb.Txn) iter.Seq[keys.InventoryPart]
	keyCollector(c *backupKeys) func(record any)
	reportKeysUnder(t *TenantView, generation uint32, last bool, add reportLine)
	resealedIn() command.SealedIn
	sealedField(txn *memdb.Txn, key *command.ResealedKey) (now []byte, set func())
	sealedKeys(t *TenantView, due func(uint32) bool, yield func(any, command.ResealedKey) bool) (more bool)
	postpone(txn *memdb.Txn, c command.PostponeDeletions)
	dueBy(t *TenantView, at int64) []any

	stampsOf(record any) stamp.Set
	stamped(txn *memdb.Txn, old, record any) any
	withStamps(record any, set stamp.Set) any
	birthOf(record any) (id []string, born stamp.Stamp, at int64)
	admits(txn *memdb.Txn, old, next any) bool
	removeRecord(txn *memdb.Txn, record any) bool
	afterReplace(txn *memdb.Txn, old, next any)
	afterFork(f *fork, record any) any
	changesAtFork() bool
}

// declare fills these during package initialization, so the initializers of package variables cannot read them.
var (
	tables       []table // in order of number, which is the order of snapshots and digests
	tablesByName = map[string]*table{}
)

func tableNamed(name string) table { return *tablesByName[name] }

// declare adds a kind to the tables, and panics if the declaration is invalid. Call it from an init function: as the
// initializer of a variable, a declaration would form a cycle with the functions that it refers to.
func declare[R any](k recordKind[R]) {
	if err := k.validate(); err != nil {
		panic(fmt.Sprintf("cluster: declaration of table %q: %v", k.name, err))
	}

	t := &table{
		name:           k.name,
		number:         k.number,
		class:          k.recovery.class,
		hasStamps:      k.recovery.stamps != nil,
		indexes:        k.indexes.schemas(k.id, k.packing),
		quota:          k.quota,
		tenantDeletion: k.tenantDeletion,
		declaration:    &k,
		id:             func(record any) []string { return k.id(record.(*R)) },
		empty:          func() any { return new(R) },
	}
	maps.Copy(t.indexes, applicationLookups[t.name])

	tables = append(tables, *t)
	tablesByName[t.name] = t
	slices.SortFunc(tables, func(a, b table) int { return cmp.Compare(a.number, b.number) })
	traceWrites(t)
}

// validate returns an error unless the kind is new and each of its parts is either declared or listed as absent.
func (k *recordKind[R]) validate() error {
	absent := noOwner.when(k.owner == nil) | noQuota.when(k.quota == nil) | noCheck.when(k.check == nil) |
		noMaterial.when(k.material == nil) | noDeadline.when(k.deadline == nil)
	d := k.tenantDeletion
	hasTenantDeletion := d.index != "" || d.cascade != nil || d.with != "" || d.kept != ""
	hasOwner := k.owner != nil

	switch {
	case k.number == 0 || k.name == "" || k.id == nil || k.display == nil:
		return errors.New("number, name, id and display are required")
	case slices.ContainsFunc(tables, func(t table) bool { return t.number == k.number || t.name == k.name }):
		return errors.New("the number or name is taken")
	case k.none != absent:
		return errors.New(`"none" must list exactly the parts that are not declared`)
	case hasOwner != hasTenantDeletion:
		return errors.New("owner and tenantDeletion must be declared together")
	case k.material != nil && k.material.none != k.material.absentParts():
		return errors.New(`"none" of the key material must list exactly the parts that are not declared`)
	}

	return k.recovery.validate()
}

func (m *keyMaterial[R]) absentParts() parts {
	return noNeeds.when(m.needs == nil && m.totalNeeds == nil) | noInventory.when(m.inventory == nil && m.totalInventory == nil) |
		noKeysUnder.when(m.keysUnder == nil) | noReseal.when(m.reseal == nil)
}

// tenantOf returns the ID of a record's tenant, or "" if it has none.
func (t table) tenantOf(record any) string {
	tenant, _ := t.ownerOf(record)
	return tenant
}

func (k *recordKind[R]) newRecord() any { return new(R) }

func (k *recordKind[R]) ownerOf(record any) (tenant, creator string) {
	if k.owner == nil {
		return "", ""
	}
	return k.owner(record.(*R))
}

func (k *recordKind[R]) describe(record any) (tenant, noun, name string) {
	tenant, _ = k.ownerOf(record)
	noun, name = k.display(record.(*R))
	return tenant, noun, name
}

func (k *recordKind[R]) runCheck(c *consistencyChecker, record any) {
	if k.check != nil {
		k.check(c, record.(*R))
	}
}

package state

import (
	"strings"
	"sync"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// shareStrings makes a record use the memory of equal strings in other records, because decoding allocates each string
// separately. It changes no value, so it cannot affect the result of a command, and covers only numerous kinds.
//
// Nothing else may refer to the record yet. A shallow copy of a stored record is sufficient.
func shareStrings(txn *memdb.Txn, record any) {
	switch r := record.(type) {
	case *entity.Context:
		shareContextStrings(txn, r)
	case *keys.Version:
		intern(&r.Tenant)
		intern(&r.Algorithm)
		if c := first[entity.Context](txn, tableContexts, indexID, r.Tenant, r.Context); c != nil {
			shareIfEqual(&r.ID, c.ActiveKey)
			shareIfEqual(&r.Context, c.Name)
		}
	case *keys.Usage:
		intern(&r.Tenant)
		if v := first[keys.Version](txn, tableVersions, indexID, r.Key); v != nil {
			shareIfEqual(&r.Key, v.ID)
		}
	case *entity.Secret:
		intern(&r.Tenant, &r.Store, &r.CreatedBy)
	case *entity.SecretVersion:
		intern(&r.Tenant, &r.Store, &r.CreatedBy)
	}
}

func shareContextStrings(txn *memdb.Txn, c *entity.Context) {
	intern(&c.Tenant)
	intern(&c.Algorithm)

	if v := first[keys.Version](txn, tableVersions, indexID, c.ActiveKey); v != nil {
		shareIfEqual(&c.ActiveKey, v.ID)
		shareIfEqual(&c.Name, v.Context)
	}

	if c.Transit != nil {
		transit := *c.Transit // a stored record may point to the original
		intern(&transit.Type)
		intern(&transit.CreatedBy)
		c.Transit = &transit
	}
}

func shareIfEqual(s *string, other string) {
	if *s == other {
		*s = other
	}
}

// maxInterned is the number of strings at which the intern table is emptied, which costs one more copy of each.
const maxInterned = 1 << 14

// interned holds IDs and names that many records repeat. Package unique would drop them at every garbage collection,
// because records hold no handles.
var interned = struct {
	sync.Mutex
	values map[string]string
}{values: map[string]string{}}

// intern replaces each string with the equal one in the intern table.
func intern[S ~string](fields ...*S) {
	interned.Lock()
	defer interned.Unlock()

	if len(interned.values) >= maxInterned {
		clear(interned.values)
	}

	for _, field := range fields {
		shared, found := interned.values[string(*field)]
		if !found {
			shared = strings.Clone(string(*field))
			interned.values[shared] = shared
		}
		*field = S(shared)
	}
}

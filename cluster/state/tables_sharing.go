package state

import (
	"strings"
	"sync"

	"cryptoserve/engine/record/entity"
)

// shareStrings makes a record use the memory of equal strings in other records, because decoding allocates each string
// separately. It changes no value, so it cannot affect the result of a command. It covers the numerous kinds that are
// not packed.
//
// Nothing else may refer to the record yet. A shallow copy of a stored record is sufficient.
func shareStrings(record any) {
	switch r := record.(type) {
	case *entity.Secret:
		intern(&r.Tenant, &r.Store, &r.CreatedBy)
	case *entity.SecretVersion:
		intern(&r.Tenant, &r.Store, &r.CreatedBy)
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
func intern(fields ...*string) {
	interned.Lock()
	defer interned.Unlock()

	if len(interned.values) >= maxInterned {
		clear(interned.values)
	}

	for _, field := range fields {
		shared, found := interned.values[*field]
		if !found {
			shared = strings.Clone(*field)
			interned.values[shared] = shared
		}
		*field = shared
	}
}

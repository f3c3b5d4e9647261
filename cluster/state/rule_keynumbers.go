package state

import (
	"cmp"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// numberIsCounted rejects a lost version if a concurrent write has kept its key from making room for its number. An active
// version is written together with its key.
func numberIsCounted(txn *memdb.Txn, old, next *keys.Version) bool {
	tenant := (&View{txn: txn}).Tenant(next.Tenant)
	c := tenant.Context(next.Context)
	o := tenant.NamedKey(next.KeyName)

	switch {
	case old != nil || next.State == keys.Active:
		return true
	case next.KeyName != "":
		return o == nil || next.Number <= o.Versions
	default:
		return c == nil || next.Number <= c.Versions
	}
}

// keyNumbers points to the fields that contexts and named keys have in common.
type keyNumbers struct {
	tenant                           string
	active, lookup                   *string // lookup is entity.Context.LookupKey; named keys have none
	newest, reserved, minimum, floor *uint32
}

// lookupVersion returns the ID of the version that serves the key's lookups.
func (n keyNumbers) lookupVersion() string { return cmp.Or(*n.lookup, *n.active) }

func (n keyNumbers) lowestMinimum() uint32 { return keys.LowestMinimum(*n.minimum, *n.floor) }

// raiseFloor keeps applications from lowering the minimum version below an administrator's.
func (n keyNumbers) raiseFloor(minimum uint32) {
	if *n.floor != 0 {
		*n.floor = max(*n.floor, minimum)
	}
}

func contextNumbers(c *entity.Context) keyNumbers {
	return keyNumbers{c.Tenant, &c.ActiveKey, &c.LookupKey, &c.Versions, &c.Reserved, &c.MinimumVersion, &c.MinimumFloor}
}

func namedKeyNumbers(o *keys.NamedKey) keyNumbers {
	return keyNumbers{o.Tenant, &o.ActiveKey, new(string), &o.Versions, &o.Reserved, &o.MinimumVersion, &o.MinimumFloor}
}

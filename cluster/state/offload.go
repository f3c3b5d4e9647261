package state

import (
	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Keys of imported deployments leave the memory of a running state in two steps: SwitchFrames, and then Unload for some at a time.

// SwitchFrames has a state find its keys in the snapshot that this Loader has read, which was written when it was as before. What changed since
// still counts.
func (l *Loader) SwitchFrames(txn *memdb.Txn, before *View, frames Frames, onReadError func(error)) {
	next := newDiskKeys(&l.index, frames, onReadError)
	for _, key := range l.mixedFrameKeys { // which the new shelf does not have
		tenant, id := splitLegacyID(key)
		if k := legacyKey(txn, tenant, id); k != nil {
			insert(txn, tableLegacy, k)
		}
	}
	for _, t := range all[tombstone](before.txn, tableTombstones, indexID) {
		if tombstoneOf(txn, *t) == t { // it was taken into account, and nothing came after it
			remove(txn, tableTombstones, t)
		}
	}
	if now := diskKeysOf(txn); now != nil {
		remove(txn, tableDiskKeys, now)
	}
	if next != nil {
		insert(txn, tableDiskKeys, next)
	}
}

// LegacyKeysInMemory returns the keys of imported deployments that are in memory.
func (v *View) LegacyKeysInMemory() []*keys.LegacyKey {
	return all[keys.LegacyKey](v.txn, tableLegacy, indexID)
}

// Unload drops keys from memory that were there before SwitchFrames, unless they have changed since or do not lie on the shelf.
func Unload(txn *memdb.Txn, list []*keys.LegacyKey) {
	s := diskKeysOf(txn)
	for _, k := range list {
		if s != nil && s.frameOf(legacyID(k.Tenant, k.KeyID)) >= 0 && first[keys.LegacyKey](txn, tableLegacy, indexID, k.Tenant, k.KeyID) == k {
			remove(txn, tableLegacy, k)
		}
	}
}

// LegacyKeysAdded returns how many keys of imported deployments a command may bring into memory.
func LegacyKeysAdded(c command.Command) (n int) {
	switch c := c.(type) {
	case command.ImportLegacy:
		return len(c.Keys)
	case command.ResealKeys:
		for _, k := range c.Keys {
			if k.Of == command.InLegacyKey {
				n++
			}
		}
	}
	return n
}

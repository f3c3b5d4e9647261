package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// After a snapshot, imported keys are evicted from memory in two steps. SwitchFrames makes lookups use the new snapshot
// file, and Unload then removes the in-memory copies in batches.

// SwitchFrames makes txn read imported keys from a new snapshot file that the Loader has indexed. The "before" argument
// is the state from which that snapshot was written. Changes made since then are preserved.
func (l *Loader) SwitchFrames(txn *memdb.Txn, before *View, frames Frames, onReadError func(error)) {
	next := newDiskKeys(&l.index, frames, onReadError)

	for _, key := range l.mixedFrameKeys { // keys outside the on-disk index must be in memory
		tenant, id := splitLegacyID(key)
		if k := legacyKey(txn, tenant, id); k != nil {
			insert(txn, tableLegacy, k)
		}
	}

	for _, t := range all[tombstone](before.txn, tableTombstones, indexID) {
		if tombstoneOf(txn, *t) == t { // the new snapshot already reflects this deletion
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

// LegacyKeysInMemory returns the imported keys that are held in memory.
func (v *View) LegacyKeysInMemory() []*keys.LegacyKey {
	return all[keys.LegacyKey](v.txn, tableLegacy, indexID)
}

// Unload evicts the listed imported keys from memory. They must be in the snapshot that was passed to SwitchFrames. It
// skips keys that have changed since that snapshot or that cannot be looked up on disk.
func Unload(txn *memdb.Txn, list []*keys.LegacyKey) {
	s := diskKeysOf(txn)
	for _, k := range list {
		inDiskRange := s != nil && s.frameOf(legacyID(k.Tenant, k.KeyID)) >= 0
		if inDiskRange && first[keys.LegacyKey](txn, tableLegacy, indexID, k.Tenant, k.KeyID) == k {
			remove(txn, tableLegacy, k)
		}
	}
}

// LegacyKeysAdded estimates the number of imported keys that a command adds to memory.
func LegacyKeysAdded(c command.Command) (n int) {
	switch c := c.(type) {
	case command.ImportLegacy:
		return len(c.Keys)
	case command.RestoreRecords:
		for _, step := range c.Steps {
			if len(step.Writes) > 0 && step.Writes[len(step.Writes)-1].Table == legacyTableNumber { // guards come first
				n++
			}
		}
	case command.ResealKeys:
		for _, k := range c.Keys {
			if k.Of == command.InLegacyKey {
				n++
			}
		}
	}
	return n
}

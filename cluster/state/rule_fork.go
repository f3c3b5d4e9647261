package state

import (
	"bytes"
	"math"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// A fork is a recovery that continues from a state whose later writes may have been lost: a site restore, a promotion,
// a forced new cluster, a resume that accepts data loss, or the discovery of a disk rollback. It starts a new history,
// and changes nothing that clients compare.
type fork struct {
	from    *View
	history uint64
	at      int64
	// waitFrom is when new waiting periods start, if that is after "at".
	waitFrom int64
	// lostBlocks is the sum of the version numbers that forks among the lost writes have reserved.
	lostBlocks uint64
}

// A fork reserves between minReserved and maxReserved version numbers. The size depends on the new history, so that two
// sites that are rebuilt from one backup do not use the same numbers either.
const (
	minReserved = 10_000
	maxReserved = 1_000_000
)

// block returns how many version numbers the fork reserves.
func (f *fork) block() uint64 {
	return f.lostBlocks + minReserved + f.history%(maxReserved-minReserved)
}

// reserve returns the new value of a key's or secret's Reserved field.
func (f *fork) reserve(newest, reserved uint32) uint32 {
	last := uint64(max(newest, reserved))
	return uint32(max(last, min(last+f.block(), math.MaxInt32-maxVersions))) //nolint:gosec // no greater than a uint32
}

// ReservedForNewNames returns the Reserved field of a key or secret that is created while lost writes may have its name.
// It includes the block of the latest fork, which the history does not count after a site restore.
func (v *View) ReservedForNewNames() uint32 {
	h := historyOf(v.txn)
	if h == nil || !since9(v.txn) {
		return 0
	}

	f := &fork{history: h.origin()}
	f.lostBlocks = max(h.Reserved, f.block()) - f.block()
	return f.reserve(0, 0)
}

// firstNumber returns the number of the first version of a new key or secret that asks to reserve numbers. That is
// possible from protocol version 9 on, and within the limits of a fork.
func firstNumber(txn *memdb.Txn, reserved uint32) uint32 {
	if reserved < minReserved || reserved > math.MaxInt32-maxVersions || !since9(txn) {
		return 1
	}
	return keys.NextNumber(0, reserved)
}

// minAllowance is the least number of messages that a fork assumes to have been lost from a key version's count.
const minAllowance = 1 << 26

// charge returns a key version's message count plus an allowance for the messages in the lost writes: a quarter of the
// count, and at least minAllowance. A rotation would change the key's HMACs and convergent ciphertexts, so the allowance
// takes at most half of what is left before one is due. The margin between keys.RotateAt and the limit covers the rest.
func charge(leased uint64) uint64 {
	return leased + min(max(minAllowance, leased/4), (max(leased, keys.RotateAt)-leased)/2)
}

// chargeVersion charges a key version that has a message limit and may encrypt again.
func (f *fork) chargeVersion(v *keys.Version) {
	c := f.from.Tenant(v.Tenant).Context(v.Context)
	selectable := v.State == keys.Deactivated && v.TransitFormat && v.Leased > 0 &&
		f.from.Cluster().Since5() // by key_version
	mayEncrypt := v.State == keys.Active || v.State == keys.Suspended || selectable
	if !mayEncrypt {
		return
	}

	contextCountsMessages := v.KeyName == "" && c != nil && c.CountsMessages()
	if v.Leased > 0 || contextCountsMessages {
		v.Leased = charge(v.Leased)
	}
}

// deadline returns the earliest time at which anything that the recovery touches may be destroyed.
func (f *fork) deadline() int64 { return max(f.at, f.waitFrom) + entity.DefaultDestroyWait }

// forkHistory starts a new history in place. "before" is the history so far.
func forkHistory(txn *memdb.Txn, before *history, f *fork) {
	forked := before.forked(f.history)
	if since7(txn) {
		forked.Reserved += f.block()
	}
	insert(txn, tableHistory, forked)

	f.from = ViewInTxn(txn, 0)
	for _, t := range tables {
		if !t.changesAtFork() {
			continue
		}

		for record := range allRecords(f.from.txn, t.name) {
			if next := t.afterFork(f, record); !bytes.Equal(encodedRecord(next), encodedRecord(record)) {
				swap(txn, t.name, record, next)
			}
		}
	}
}

// startHistory ignores a history that the state has seen, because starting it again would reuse its stamps.
func startHistory(txn *memdb.Txn, c command.StartHistory) command.Outcome {
	before := historyOf(txn)
	if before == nil || c.History == 0 || c.At <= 0 {
		return badHistory
	}

	if !before.includes(c.History) {
		forkHistory(txn, before, &fork{history: c.History, at: c.At})
	}
	return accepted
}

func forkAfterLoss(txn *memdb.Txn, c command.ForkAfterLoss) command.Outcome {
	before := historyOf(txn)
	if before == nil || c.History == 0 || c.At <= 0 {
		return badHistory
	}

	if before.origin() == c.Origin && !before.includes(c.History) {
		lostBlocks := max(c.Reserved, before.Reserved) - before.Reserved
		forkHistory(txn, before, &fork{history: c.History, at: c.At, lostBlocks: lostBlocks})
	}
	return accepted
}

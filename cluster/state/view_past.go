package state

import (
	"bufio"
	"fmt"
	"io"
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// Past returns what the state knows about its history, for stamp.Place. For a backup, the caller sets the ID.
func (v *View) Past() *stamp.Past {
	c := v.Cluster()
	if c == nil {
		return &stamp.Past{}
	}

	log := historyBefore5(c, v.applied).Seen
	p := &stamp.Past{
		Cluster:         c.ID,
		Log:             log[0],
		Seen:            log,
		CountsDeletions: c.Since6(),
		Restored:        slices.Clone(c.RestoredFrom),
	}
	if h := historyOf(v.txn); h != nil {
		p.Now = h.Now
		p.Seen = h.vector()
		p.Unstamped = h.Unstamped
		p.RenewedFrom = h.RenewedFrom
		p.Upgraded = h.Upgrade.History
		p.Reserved = h.Reserved
	}
	if c.BackupReview != nil {
		p.Settled = c.BackupReview.Settled
	}

	runs := v.BackupRuns()
	for _, r := range runs {
		if createdBackup(r) {
			p.Created = append(p.Created, r.Backup)
		} else if r.Restore && r.Succeeded() {
			p.Restored = append(p.Restored, r.Backup)
		}
	}

	triggered := slices.DeleteFunc(slices.Clone(runs), func(r *entity.BackupRun) bool { return !r.Triggered })
	p.Forgotten = max(evictedBelow(runs, entity.MaxBackupRuns), evictedBelow(triggered, entity.MaxTriggeredRuns))
	return p
}

func createdBackup(r *entity.BackupRun) bool { return r.Succeeded() && !r.Rehearse && !r.Restore }

// evictedBelow returns the log index of the oldest backup in a list of runs that has reached its limit, or 0.
func evictedBelow(runs []*entity.BackupRun, limit int) uint64 {
	if oldest := slices.IndexFunc(runs, createdBackup); len(runs) >= limit && oldest >= 0 {
		return runs[oldest].Index
	}
	return 0
}

// ReadPast returns the Past of the output of Backup.Write. Unlike ReadBackup, it decodes only a few records and needs
// constant memory. The reader must authenticate the data.
func ReadPast(r io.Reader) (*stamp.Past, error) {
	in := &backupReader{r: bufio.NewReader(r)}
	txn := New().Txn(true)
	defer txn.Abort()

	needed := []uint8{
		tableNamed(tableCluster).number, tableNamed(tableBackupRuns).number, tableNamed(tableHistory).number,
	}

	header, err := in.header()
	for err == nil {
		var i item
		_, i, err = in.next()
		switch {
		case err != nil:
		case i.Table == tableNone:
			return ViewInTxn(txn, header.Index).Past(), in.expectEOF()
		case slices.Contains(needed, i.Table):
			err = putItem(txn, i)
		}
	}
	return nil, fmt.Errorf("cluster: read backup: %w", err)
}

// Recovery returns the origin of the state's history if a recovery started it, and otherwise 0.
func (v *View) Recovery() uint64 {
	h := historyOf(v.txn)
	c := v.Cluster()
	if h == nil || len(h.Seen) == 0 {
		return 0
	}

	finalized := h.Unstamped.Covers(stamp.Stamp{History: h.origin()})
	created := len(c.RestoredFrom) == 0 && h.origin() == historyID("created", c.ID, c.CreatedAt)
	if finalized || created || stamp.IsPrecaution(h.origin()) {
		return 0
	}
	return h.origin()
}

// UnfinishedRestore returns the state digest of the backup whose in-place restore has begun but not finished, if any.
func (v *View) UnfinishedRestore() (digest [32]byte, found bool) {
	if h := historyOf(v.txn); h != nil && h.Restore != 0 {
		return h.Restoring, true
	}
	return digest, false
}

// HasHistory reports whether the state has seen the start of the history with the given ID.
func (v *View) HasHistory(id uint64) bool {
	h := historyOf(v.txn)
	return h != nil && h.includes(id)
}

// AwaitsRenewal reports whether protocol version 7 is finalized, but the history still has its ID from before that.
func (v *View) AwaitsRenewal() bool {
	h := historyOf(v.txn)
	return h != nil && h.awaitsRenewal()
}

package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// maxAncestors limits the length of entity.Cluster.RestoredFrom, which lists the backups from which this cluster and
// its predecessors were rebuilt.
const maxAncestors = 16

// SiteBackup is a verified backup from which a lost cluster can be rebuilt.
type SiteBackup struct {
	Manifest backup.Manifest
	Report   StateReport
	Cluster  *entity.Cluster // the lost cluster
	Target   string          // name of the target that holds the backup
	state    LoadedState
}

// ReadSiteBackup reads and verifies an entire backup of a lost cluster. An empty id selects the latest backup in the
// configured targets. If dest is not nil, the backup is read from dest instead. A backup with inconsistent records is
// accepted only if id selects it explicitly.
func (f *Fleet) ReadSiteBackup(ctx context.Context, id string, dest *BackupTarget) (*SiteBackup, error) {
	var err error
	named := id != ""
	switch {
	case dest != nil:
	case id == "":
		dest, id, err = f.newestBackup(ctx)
	default:
		dest, err = f.locate(ctx, id, "")
	}
	if err != nil {
		return nil, err
	}
	m, state, report, err := f.openBackup(ctx, dest, id, allNames)
	if err != nil {
		return nil, storageFault(err)
	}
	if report.ProblemCount > 0 && !named {
		return nil, fault.New(fault.Conflict, opBackup, fmt.Sprintf("%d records are inconsistent in the latest "+
			"backup, %s (first: %s); specify this backup or an older one explicitly", report.ProblemCount, id, report.Problems[0]))
	}
	report.Excluded = f.testExcludedKeys(ctx, state, allNames)
	s := &SiteBackup{Manifest: m, Report: report, Cluster: state.Cluster(), Target: dest.Name, state: state}
	if s.Cluster == nil {
		return nil, fault.New(fault.Conflict, opBackup, "the backup contains no cluster record; use another backup")
	}
	return s, nil
}

// RestoreSite creates a new cluster and restores the backup into it. The node must have no peers and no existing
// cluster.
func (f *Fleet) RestoreSite(ctx context.Context, c *usecase.Call, s *SiteBackup, cluster entity.Cluster) error {
	ancestors := append(slices.Clone(s.Cluster.RestoredFrom), s.Manifest.ID)
	cluster.RestoredFrom, cluster.MountedTargets = ancestors[max(0, len(ancestors)-maxAncestors):], s.Cluster.MountedTargets
	if err := f.CreateCluster(ctx, c, cluster); err != nil {
		return err
	}
	r := c.Begin(rbac.RestoreBackup)
	r.Resource, r.Administrative = s.Manifest.ID, true
	return f.base.AuditBeforeAndAfter(c, &r, func() error {
		c.AffectAll()
		run := f.newRun(&BackupTarget{Name: s.Target})
		run.Restore, run.Backup, run.Bytes, run.Index, run.Digest = true, s.Manifest.ID, s.Manifest.Bytes, s.Manifest.Index, s.Report.Digest
		if err := c.Traced(ctx, func(ctx context.Context) error { return s.state.Rebuild(ctx, f.now().UnixMilli()) }); err != nil {
			return err
		}
		c.SkipLease()
		run.Took = max(1, f.now().UnixMilli()-run.At)
		_, err := f.replica.Propose(ctx, command.RecordBackup{Run: *run})
		return err
	})
}

// Age returns the time elapsed between the creation of the backup and now.
func (s *SiteBackup) Age(now time.Time) time.Duration { return now.Sub(s.Manifest.CreatedAt) }

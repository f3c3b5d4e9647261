package appliance

import (
	"os"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/archive"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/auditquery"
	"cryptoserve/tools/testenv"
)

func TestArchivedAuditLogSurvivesSiteLoss(t *testing.T) {
	testenv.Slow(t)
	share := BackupTargetConfig{Name: "share", Directory: t.TempDir()}
	var want archive.Check
	var dataDir string
	if !t.Run("site", func(t *testing.T) {
		l := serveLive(t, newDevNode(t))
		dataDir = l.cfg.DataDir
		var err error
		want.Receipt, err = l.audit.Append(&audit.Record{Action: "crypto.encrypt", Result: audit.Success})
		l.must(err)
		l.await("a checkpoint", func() bool {
			logs := l.cluster.View().AuditLogs()
			_, err := l.signer.Prove(t.Context(), want.Receipt)
			return err == nil && len(logs) > 0
		})
		policy, err := auditquery.TrustPolicy(l.cluster.View(), nil)
		l.must(err)
		want.Policy, err = checkpoint.ParsePolicy(policy)
		l.must(err)

		span := audit.Span{First: 1, Last: want.Receipt.Sequence}
		l.apply(func(c *Config) { c.Audit.Archive = share.Name })
		if list := l.auditFindings(); len(list) == 0 || list[0].Code != "audit-archive-behind" || !l.archive.Needed(span) {
			t.Errorf("a node without the target reports %v, or may delete its records", list)
		}
		l.apply(func(c *Config) { c.Backup.Targets = append([]BackupTargetConfig{share}, c.Backup.Targets...) })
		l.await("the upload", func() bool { return !l.archive.Needed(span) })
		if l.archive.OffHost() {
			t.Error("a local directory counts as a copy off the host")
		}
	}) {
		return
	}
	if err := os.RemoveAll(dataDir); err != nil {
		t.Fatal(err)
	}
	store, err := share.OpenArchive()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []archive.Check{want, {Receipt: want.Receipt}} {
		if r, err := archive.Verify(t.Context(), store, want); err != nil || r.Verdict() != audit.Verified {
			t.Errorf("%v\n%v", err, r)
		}
	}
}

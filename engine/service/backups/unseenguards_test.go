package backups_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/transit"
)

// The lost writes may have generated the key, and one generation number cannot name two keys.
func TestRotationThatLostWritesMayHaveFinishedWaits(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.AddSelf("node_1", command.LatestVersion())
	k.Propose(command.BeginMasterKey{Generation: 77, Maker: "node_1", At: 1})
	lost := k.lose(func() { k.Check(k.upsert("t-lost")) })
	k.fork()
	k.wantFinding("backup-unseen-writes", lost)

	k.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	if _, generated := k.config.Nodes.MasterKeys.MasterKeys()[77]; generated {
		t.Fatal("the node generated the master key")
	}
	k.Check(testbed.Second(k.Engine.MasterKeys.CancelRotation(t.Context(), k.OperatorCall())))
}

// Nothing but a backup reveals a disk rollback, and a share may be mounted after the node has started.
func TestUnreadTargetIsNoConfirmation(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	lost := k.lose(func() { k.Check(k.upsert("t-lost")) })
	k.share.down.Store(true)
	k.Check(k.Engine.Backups.CheckNoUnseenWrites())
	k.WantRejected(k.Engine.Backups.ConfirmNoUnseenWrites(), fault.Unavailable, "backup target")
	k.share.down.Store(false)
	k.WantRejected(k.Engine.Backups.ConfirmNoUnseenWrites(), fault.Conflict, lost)
	k.Check(k.dismiss(lost))
	k.Check(k.Engine.Backups.ConfirmNoUnseenWrites())
}

func TestClientIsNotAdvisedToCreateALostKey(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.lose(func() { k.Check(k.upsert("t-lost")) })
	k.fork()
	for name, lost := range map[string]bool{"t-lost": true, "t-new": false} {
		for _, err := range []error{
			testbed.Second(k.Engine.Transit.HMAC(t.Context(), k.Call(), &transit.HMACRequest{Key: name})),
			testbed.Second(k.Engine.Transit.ReadKey(t.Context(), k.Call(), name)),
		} {
			if !errors.Is(err, transit.ErrNoKey) || strings.Contains(err.Error(), "do not create it") != lost {
				t.Errorf("%s: got %v, want a missing key, with a warning only if it was lost", name, err)
			}
		}
	}
}

func TestRetirementPreviewReportsUnseenWrites(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	lost := k.lose(func() { k.Check(k.upsert("t-lost")) })
	k.fork()
	k.wantFinding("backup-unseen-writes", lost)

	plan, err := k.Engine.Confirmation.PlanAction(t.Context(), k.OperatorCall(), "cluster.master-key-retire", "2", nil)
	k.Check(err)
	if text := testbed.Effects(plan); !strings.Contains(text, "will be rejected") || !strings.Contains(text, lost) {
		t.Errorf("the preview is %q, want a rejection that names %s", text, lost)
	}
}

func TestDismissalAuditsItsReason(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	lost := k.lose(func() { k.Check(k.upsert("t-lost")) })
	k.fork()
	k.wantFinding("backup-unseen-writes", lost)

	records := k.Records(func() { k.Check(k.dismiss(lost)) })
	hasReason := func(r audit.Record) bool {
		return r.Action == "backup.dismiss" && slices.Contains(r.Changes, audit.Change{Object: "backup", ID: lost, Field: "reason", New: "test"})
	}
	if !slices.ContainsFunc(records, hasReason) {
		t.Errorf("got %+v, want a record with the reason", records)
	}
}

package engine_test

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// TestRestoreListsMissingMasterKeys uses an HSM that lacks the master key of a tenant, as an older copy does.
func TestRestoreListsMissingMasterKeys(t *testing.T) {
	t.Parallel()
	targets, _ := newTargets(t)
	c := newClusterFixture(t, func(cfg *engine.Config) {
		cfg.Archive, cfg.Targets, cfg.Program = &archive{ledger: cfg.Store.(*spyStore)}, targets, "1.0.0"
	})
	check := entity.KeyCheckValues{
		Master: []byte("master.."), WrapPrivate: []byte("private."), WrapSecret: []byte("secret.."),
	}
	c.propose(command.BeginMasterKey{Generation: 2, Maker: "node_1", At: 1, Tenant: c.tenant})
	c.propose(command.HoldMasterKey{Generation: 2, Node: "node_1", Check: check, At: 2})
	c.propose(command.ActivateMasterKey{Generation: 2, At: 3})
	older := c.version(c.activeKey("user-pii"))
	newer := *older
	newer.ID, newer.Number, newer.Generation = keys.NewID("user-pii", [8]byte{2}), older.Number+1, 2
	c.propose(command.RotateContext{Version: newer})
	run, err := c.engine.CreateBackup(t.Context(), c.operator, "local")
	if err != nil {
		t.Fatal(err)
	}

	rehearsal, err := c.engine.RehearseBackup(t.Context(), c.operator, run.Backup, "")
	if err != nil || rehearsal.Run.Succeeded() {
		t.Fatalf("the rehearsal did not record a failure: %v", err)
	}
	site, err := c.engine.ReadSiteBackup(t.Context(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.engine.RestoreBackup(t.Context(), c.operator, run.Backup, fleet.RestoreSpec{})
	if fault.Of(err) != fault.Conflict {
		t.Fatalf("a restore without force: %v", err)
	}
	for operation, got := range map[string]string{
		"rehearsal":        strings.Join(rehearsal.Report.MissingMasterKeys, "\n"),
		"site restore":     strings.Join(site.Report.MissingMasterKeys, "\n"),
		"in-place restore": err.Error(),
	} {
		if !strings.Contains(got, "generation 2 of tenant "+c.tenant) || !strings.Contains(got, newer.ID) ||
			strings.Contains(got, older.ID) {
			t.Errorf("the %s reports %q", operation, got)
		}
	}
}

func TestCorrectedClockEndsLockout(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	a.skipAhead(2 * time.Hour)
	early := a.newUserSubject(a.tenant, "early", entity.Owner)
	if err := a.engine.RevokeTokens(t.Context(), callOf(early), a.mine.ID); err != nil {
		t.Fatal(err)
	}
	a.skipAhead(-2 * time.Hour)

	if a.engine.SessionSubject(early.Session) != nil {
		t.Error("a future-dated session is valid")
	}
	app, err := a.engine.RotateTokens(t.Context(), callOf(a.owner), a.mine.ID, iam.Rotation{})
	if err != nil {
		t.Fatal(err)
	}
	if stored := a.engine.Application(app.ID); stored.NotBefore != app.NotBefore || app.NotBefore > a.now().UnixMilli() {
		t.Errorf("after the rotation, tokens are revoked until %d", stored.NotBefore)
	}
}

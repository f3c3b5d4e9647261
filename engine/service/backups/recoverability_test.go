package backups_test

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/backups"
)

// TestRestoreListsMissingMasterKeys uses an HSM that lacks the master key of a tenant, as an older copy does.
func TestRestoreListsMissingMasterKeys(t *testing.T) {
	t.Parallel()
	targets, _ := testbed.NewTargets(t)
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Backups.Archive, cfg.Backups.Targets, cfg.Backups.Version = &testbed.Archive{Store: cfg.Store.(*testbed.SpyStore)}, targets, "1.0.0"
	})
	check := entity.KeyCheckValues{
		Master: []byte("master.."), WrapPrivate: []byte("private."), WrapSecret: []byte("secret.."),
	}
	c.Propose(command.BeginMasterKey{Generation: 2, Maker: "node_1", At: 1, Tenant: c.Tenant})
	c.Propose(command.HoldMasterKey{Generation: 2, Node: "node_1", Check: check, At: 2})
	c.Propose(command.ActivateMasterKey{Generation: 2, At: 3})
	older := c.Version(c.ActiveKey("user-pii"))
	newer := *older
	newer.ID, newer.Number, newer.Generation = keys.NewID("user-pii", [8]byte{2}), older.Number+1, 2
	c.Propose(command.RotateContext{Version: newer})
	run, err := c.Engine.Backups.CreateBackup(t.Context(), c.Operator, "local")
	if err != nil {
		t.Fatal(err)
	}

	rehearsal, err := c.Engine.Backups.RehearseBackup(t.Context(), c.Operator, run.Backup, backups.RestoreSpec{})
	if err != nil || rehearsal.Run.Succeeded() {
		t.Fatalf("the rehearsal did not record a failure: %v", err)
	}
	site, err := c.Engine.Backups.ReadSiteBackup(t.Context(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Engine.Backups.RestoreBackup(t.Context(), c.Operator, run.Backup, backups.RestoreSpec{})
	if fault.Of(err) != fault.Conflict {
		t.Fatalf("a restore without force: %v", err)
	}
	for operation, got := range map[string]string{
		"rehearsal":        strings.Join(rehearsal.Report.MissingMasterKeys, "\n"),
		"site restore":     strings.Join(site.Report.MissingMasterKeys, "\n"),
		"in-place restore": err.Error(),
	} {
		if !strings.Contains(got, "generation 2 of tenant "+c.Tenant) || !strings.Contains(got, newer.ID) ||
			strings.Contains(got, older.ID) {
			t.Errorf("%s: got %q, want generation 2 of tenant %s, with %s but not %s",
				operation, got, c.Tenant, newer.ID, older.ID)
		}
	}
}

func TestCorrectedClockEndsLockout(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	a.SkipAhead(2 * time.Hour)
	early := a.NewUserSubject(a.Tenant, "early", entity.Owner)
	if err := a.Engine.Authn.RevokeTokens(t.Context(), testbed.CallOf(early), a.Mine.ID, false); err != nil {
		t.Fatal(err)
	}
	a.SkipAhead(-2 * time.Hour)

	if a.Engine.Authn.SessionSubject(early.Session) != nil {
		t.Error("a future-dated session is valid")
	}
	app, err := a.Engine.Authn.RotateTokens(t.Context(), testbed.CallOf(a.Owner), a.Mine.ID, authn.Rotation{})
	if err != nil {
		t.Fatal(err)
	}
	if stored := a.Engine.Authn.Application(app.ID); stored.NotBefore != app.NotBefore || app.NotBefore > a.Now().UnixMilli() {
		t.Errorf("after the rotation, tokens are revoked until %d", stored.NotBefore)
	}
}

package backups_test

import (
	"bytes"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/settings"
	"cryptoserve/tools/dev/testenv"
)

// The limit is back at its default in every backup and cluster.
func TestLargestSecretSurvivesRestores(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx, validated := t.Context(), func(c *engine.Config) { c.Settings.Nodes = &enginetest.Peers{} }
	lost := testbed.NewRecoveryFixture(t, validated)
	lost.Check(testbed.ErrorOf(lost.Engine.Secrets.CreateSecretStore(ctx, lost.Owner(), "kv")))
	app, err := lost.Engine.Applications.CreateApplication(ctx, lost.Owner(), applications.ApplicationSpec{
		Name: "web", SecretGrants: []entity.SecretGrant{{Store: "kv", Path: "*", Read: true, Write: true}},
	})
	lost.Check(err)
	ref, value := secrets.Ref{Store: "kv", Path: "bundle"}, testbed.Pattern(entity.MaxSecretBytes)
	client := testbed.Subject(app)
	client.IssuedAt = lost.Now().Unix() + 3600 // a restore revokes earlier tokens
	read := func(k *testbed.BackupFixture) error {
		got, err := k.Engine.Secrets.ReadSecret(ctx, testbed.CallOf(client), ref, 0)
		if err == nil && !bytes.Equal(got.Data.Reveal(), value) {
			t.Error("the value has changed")
		}
		return err
	}
	write := func() error {
		return testbed.ErrorOf(lost.Engine.Secrets.WriteSecret(ctx, testbed.CallOf(client), ref, value, nil))
	}
	empty, operator := lost.Create("local").Backup, lost.OperatorCall()
	raised := map[string]any{entity.SecretBytesSetting: entity.MaxSecretBytes}
	lost.Check(testbed.ErrorOf(lost.Engine.Settings.ChangeClusterSettings(ctx, operator, raised, nil, settings.SettingsOptions{})))
	lost.Check(write())
	unset := []string{entity.SecretBytesSetting}
	lost.Check(testbed.ErrorOf(lost.Engine.Settings.ChangeClusterSettings(ctx, operator, nil, unset, settings.SettingsOptions{})))
	testbed.WantError(t, write(), fault.TooLarge, entity.SecretBytesSetting)
	lost.Check(read(lost))
	written := lost.Create("local").Backup
	lost.Check(testbed.ErrorOf(lost.Engine.Secrets.DestroySecret(ctx, testbed.CallOf(client), ref, secrets.Destruction{Versions: []uint32{1}})))
	destroyed := lost.Create("local").Backup

	lost.Check(read(lost.RebuildSite(written, validated)))

	site := lost.RebuildSite(empty, validated)
	lost.Check(testbed.ErrorOf(site.Restore(written, backups.RestoreSpec{})))
	lost.Check(read(site))
	lost.Check(testbed.ErrorOf(site.Restore(destroyed, backups.RestoreSpec{}))) // a step with both versions
	testbed.WantError(t, read(site), fault.NotFound, "destroyed")
}

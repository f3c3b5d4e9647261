package main

import (
	"context"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) backupDismissCommand() *cobra.Command {
	var req wire.DismissBackupRequest
	dismiss := func(c *client.Client, ctx context.Context, id string) (wire.DismissBackupResponse, error) {
		return c.DismissBackup(ctx, id, req)
	}
	cmd := &cobra.Command{
		Use: "dismiss BACKUP --reason TEXT", Short: "Give up the unseen writes in a backup",
		Long: `Clear the finding about a backup that 'cryptoserve status' reports, without restoring it.
Retention may then delete it and its ancestors, and clients may reuse the names of its keys
and secrets. If a backup target is lost, use "unchecked" as BACKUP to end the check that
follows a recovery. Dismissing a restored backup keeps the cluster's side of its key
choices.

Under dual control, a second operator must run the same command within 24 hours.`,
		Example: "  cryptoserve backup dismiss backup_20260304t050607z_0123456789abcdef --reason test --yes",
		RunE: printResultOfArg(a, dismiss, func(done wire.DismissBackupResponse) table {
			return table{{"dismissed", done.Backup}}
		}),
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason `text` to record in the node's log (required)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if req.Reason == "" {
			return commandUsageError(cmd, "--reason is required")
		}
		return nil
	}
	return a.requireConfirmation("backup.dismiss", true, targetFromArg, cmd)
}

package main

import (
	"context"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
)

func (a *app) confirmClockCommand() *cobra.Command {
	return a.requireConfirmation("cluster.confirm-clock", false, noTarget, &cobra.Command{
		Use: "confirm-clock", Short: "Confirm that the clock is correct after a jump or a long outage",
		Long: `Confirm that the clock is correct. Run this command when 'cryptoserve status' reports an
untrusted clock and you have checked the time. The confirmation applies to every node
whose clock agrees with the confirmed time.

After the confirmation, audit records and backups that are past their retention period are
deleted, overdue keys are rotated, and the KMIP server certificate is renewed if it is due.
Keys and tenants that are scheduled for deletion still wait out the rest of their waiting
period.`,
		Example: "  cryptoserve cluster confirm-clock",
		RunE: printResult(a, func(c *client.Client, ctx context.Context) (struct{}, error) {
			return struct{}{}, c.ConfirmClock(ctx)
		}, printDone("the clock is trusted")),
	})
}

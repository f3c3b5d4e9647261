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
whose clock agrees.

Audit records and backups whose retention period has expired according to this clock are
then deleted. Scheduled key and tenant deletions keep their remaining waiting time.`,
		Example: "  cryptoserve cluster confirm-clock",
		RunE: printResult(a, func(c *client.Client, ctx context.Context) (struct{}, error) {
			return struct{}{}, c.ConfirmClock(ctx)
		}, printDone("the clock is trusted")),
	})
}

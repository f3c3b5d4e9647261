package main

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/appliance/cmd/cmdutil"
)

// A command that withdraws access often reads first, and may then find nothing to do. An earlier attempt may have made
// that change without reaching every node, so the command waits as that attempt would have.

// otherWithdrawals lists the commands that can withdraw access, apart from deletions and those that need confirmation.
var otherWithdrawals = []string{
	"app grant", "incident application", "incident person", "incident node", "policy create", "user roles",
}

func withdrawsAccess(cmd *cobra.Command) bool {
	name := commandName(cmd)
	return cmd.Annotations[operationAnnotation] != "" || slices.Contains(deletions, name) || slices.Contains(otherWithdrawals, name)
}

// confirmWithdrawals makes every command that withdraws access wait before it reports that its target is gone.
func (a *app) confirmWithdrawals(root *cobra.Command) {
	cmdutil.Walk(root, func(cmd *cobra.Command) {
		run := cmd.RunE
		if run == nil || !withdrawsAccess(cmd) {
			return
		}

		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			outcome := run(cmd, args)
			if !isMissing(outcome) && !errors.Is(outcome, client.ErrConflict) {
				return outcome
			}

			if err := a.awaitRevocations(cmd.Context()); err != nil {
				return err
			}
			return outcome
		}
	})
}

func (a *app) awaitRevocations(ctx context.Context) error {
	_, err := call(ctx, a, func(c *client.Client, ctx context.Context) (struct{}, error) {
		return struct{}{}, c.AwaitRevocations(ctx)
	})
	return err
}

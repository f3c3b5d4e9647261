package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/procedure"
)

func (a *app) clusterSwitchoverCommand() *cobra.Command {
	var ignoreSettings bool
	cmd := &cobra.Command{
		Use: "switchover NODE... --yes", Short: "Move the service to the standby nodes",
		Long: `Make the named nodes the voters, and all other nodes standbys. No write is lost. The
command first checks that each named node is caught up, that its HSM has every key, and
that its settings match those of the voters.

Keep both sites running until the command succeeds. If it is interrupted, run it again. To
fail back, name the nodes of the original site. If that site is lost, use
'cryptoserved cluster promote' instead.`,
		Example: "  cryptoserve cluster switchover dr-1 dr-2 dr-3 --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			switchOver := func(c *client.Client, ctx context.Context) (map[string][]string, error) {
				ids := make([]string, len(args))
				for i, name := range args {
					var err error
					if ids[i], err = memberID(c, ctx, name); err != nil {
						return nil, err
					}
				}
				a.warnAboutSwitchover(ctx, c, ids)
				result := map[string][]string{"voters": ids}
				if ignoreSettings {
					return result, c.SwitchOverIgnoringSettings(ctx, ids)
				}
				return result, c.SwitchOver(ctx, ids)
			}
			return callAndPrint(cmd.Context(), a, switchOver, func(map[string][]string) table {
				return table{{"voters", strings.Join(args, ", ")}, {"standbys", "all other nodes"}}
			})
		},
	}
	cmd.Flags().BoolVar(&ignoreSettings, "ignore-settings", false, "proceed although the nodes differ in settings that affect clients")
	return a.requireConfirmation("cluster.switchover", true, noTarget, cmd)
}

func (a *app) warnAboutSwitchover(ctx context.Context, c *client.Client, to []string) {
	status, err := c.Cluster(ctx)
	if err != nil {
		return // the switchover reports its own error
	}
	if warning := procedure.SwitchoverWarning(&status, to); warning != "" {
		a.warnOnce(warning)
	}
}

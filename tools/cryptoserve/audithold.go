package main

import (
	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) auditHoldCommand() *cobra.Command {
	return groupCommand("hold", "Keep audit records for a case, past the time that they are kept otherwise", []*cobra.Command{
		a.auditHoldSetCommand(),
		configureList(a, &cobra.Command{
			Use: "list", Short: "List the holds on audit records",
			Long:    ". Operators and auditors see those of all\ntenants, since each takes room on the disks of all nodes.",
			Example: "  cryptoserve audit hold list",
		}, false, (*client.Client).AllAuditHolds, []any{"NAME", "FROM", "TO", "REASON", "SET BY", "SET AT", "TENANT", "ID"}, func(h wire.AuditHold) []any {
			return []any{h.Name, h.From, orUnbounded(h.To), h.Reason, h.SetBy, h.SetAt, h.Tenant, h.ID}
		}),
		a.requireConfirmation("audit.hold-release", false, targetFromArg, &cobra.Command{
			Use: "release NAME", Short: "End a hold",
			Long: `. Within a minute each node removes what no other hold keeps and
is past audit.keep. An auditor releases the holds of other tenants by their ids.`,
			Example: "  cryptoserve audit hold release case-17",
			RunE:    printResultOfArg(a, withoutResult((*client.Client).ReleaseAuditHold), printDone("released")),
		}),
	})
}

func orUnbounded(to string) string {
	if to == "" {
		return "open"
	}
	return to
}

func (a *app) auditHoldSetCommand() *cobra.Command {
	var req wire.SetAuditHoldRequest
	var p timeRange
	var since lookback
	cmd := &cobra.Command{
		Use: "set NAME --reason TEXT", Short: "Keep audit records for a case",
		Long: ` until the hold is released. It is for all
records of a time, on all nodes. Without --to it goes on with those that are yet to come.`,
		Example: `  cryptoserve audit hold set case-17 --from 2026-11-01 --to 2026-12-01 \
    --reason 'court order 4711'
  cryptoserve audit hold set odd-logins --since 48h --reason 'we look into them'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if (since > 0) == (p.from != "") {
				return commandUsageError(cmd, "either --from or --since is required: a time such as 2026-12-24T18:00:00Z, or 48h for the last two days")
			}
			var err error
			if req.From, req.To, err = p.readText(cmd); err != nil {
				return err
			}
			req.Name = args[0]
			if since > 0 {
				req.From = since.since()
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			hold, err := callWithTimeout(cmd.Context(), a, c, withArg((*client.Client).SetAuditHold, req))
			if err != nil {
				return err
			}
			return a.print(hold, table{
				{"hold", hold.Name}, {"from", hold.From}, {"to", orUnbounded(hold.To)}, {"reason", hold.Reason}, {"id", hold.ID},
			})
		},
	}
	p.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&req.Reason, "reason", "", "why, as `text` for those who look back (required)")
	f.Var(&since, "since", "keep the records of the last so many days, hours or minutes, such as 48h")
	markRequired(cmd, "reason")
	return cmd
}

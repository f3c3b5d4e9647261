package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// auditCommand queries the audit logs of all nodes through the API. 'cryptoserved audit' reads one node's files.
func (a *app) auditCommand() *cobra.Command {
	return groupCommand("audit", "Read the audit log, keep records of it, and watch it", []*cobra.Command{
		a.auditSearchCommand(), a.auditExportCommand(), a.auditReportCommand(), a.auditVerifyCommand(), a.auditProofCommand(), a.auditPolicyCommand(), a.auditUsageCommand(),
		a.auditHoldCommand(), a.auditWatchCommand(),
	})
}

func (a *app) auditSearchCommand() *cobra.Command {
	var q wire.AuditQuery
	var p timeRange
	var since lookback
	cmd := &cobra.Command{
		Use: "search", Short: "Find out who did what, on all nodes",
		Long: ", the newest records first. You see the records of your\ntenant; operators and auditors also see those about the appliance. Each search is\nin the log.",
		Example: `  cryptoserve audit search --context user-pii --result denied --since 24h
  cryptoserve audit search --changes --since 7d
  cryptoserve audit search --receipt node_98a7856e1e126639/1042/9f86d0...`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if since > 0 && p.from != "" {
				return commandUsageError(cmd, "--since goes without --from")
			}
			var err error
			if q.From, q.To, err = p.readText(cmd); err != nil {
				return err
			}
			if since > 0 {
				q.From = since.since()
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			found, err := c.SearchAudit(cmd.Context(), q)
			if err != nil {
				return err
			}
			return a.printAudit(&found)
		},
	}
	p.flags(cmd)
	f := cmd.Flags()
	f.Var(&since, "since", "only records of the last so many days, hours or minutes, such as 24h")
	f.StringVar(&q.Subject, "subject", "", "id of an application or user")
	f.StringVar(&q.Action, "action", "", "what was done, such as crypto.decrypt")
	f.StringVar(&q.Context, "context", "", "name of a context")
	f.StringVar(&q.KeyID, "key-id", "", "id of a key version")
	f.StringVar(&q.Result, "result", "", "success, denied, failed or started")
	f.StringVar(&q.Code, "code", "", "code of a problem, such as decrypt-failed")
	f.BoolVar(&q.Changes, "changes", false, "only what changed something, no use of keys and no reading")
	f.BoolVar(&q.Missed, "missed", false, "only changes by others since your session before this one began")
	f.StringVar(&q.RequestID, "request-id", "", "id of a request")
	f.StringVar(&q.Receipt, "receipt", "", "Audit-Receipt of an answer")
	f.IntVar(&q.Limit, "limit", 0, "how many records, 1 to 1000; 0 is 50")
	f.StringVar(&q.After, "after", "", "go on where a search ended")
	return cmd
}

func (a *app) printAudit(found *wire.AuditResponse) error {
	view := table{{"TIME", "WHO", "ACTION", "ON", "RESULT", "FROM", "RECEIPT"}}
	for i := range found.Records {
		r := &found.Records[i]
		result := r.Result
		if r.Code != "" {
			result += " (" + r.Code + ")"
		}
		view = append(view, []any{r.Time, r.Subject, r.Action, r.About(), result, r.Source, r.Receipt()})
	}
	if err := a.print(found, view); err != nil {
		return err
	}
	a.warnMissingNodes(found.Missing)
	if found.Since != "" {
		a.note("your last session began at %s", stripControlChars(found.Since))
	}
	if found.SearchedTo != "" {
		a.note("searched back to %s; there was no time or room for more", stripControlChars(found.SearchedTo))
	}
	if found.Next != "" {
		a.note("there is more: --after %s", stripControlChars(found.Next))
	}
	if found.Absent != "" {
		return &hintError{
			err:  fmt.Errorf("there is no such record: %s", stripControlChars(found.Absent)),
			hint: "if the receipt is that of an answer, have 'cryptoserved audit verify' look through the log of its node",
		}
	}
	return nil
}

func (a *app) warnMissingNodes(missing []wire.AuditMissing) {
	for _, m := range missing {
		a.note("the log of %s was not searched: %s", stripControlChars(m.Node), stripControlChars(m.Reason))
	}
}

func (a *app) auditUsageCommand() *cobra.Command {
	var q wire.AuditUsageQuery
	var asCSV bool
	cmd := &cobra.Command{
		Use: "usage", Short: "Show who had the appliance do how much, by month",
		Long: `: operations
with data of your tenant, counted from the audit logs of all nodes. Operators see with
--tenants how much each tenant did, and not by whom.`,
		Example: `  cryptoserve audit usage --month 2026-12
  cryptoserve audit usage --tenants --csv > usage.csv`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asCSV && a.output == outputJSON {
				return commandUsageError(cmd, "--csv and --output json exclude each other")
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			found, err := c.AuditUsage(cmd.Context(), q)
			if err != nil {
				return err
			}
			view := table{{"MONTH", "WHO", "ID", "OPERATION", "CALLS", "BATCH ITEMS", "REFUSED"}}
			for i := range found.Usage {
				u := &found.Usage[i]
				who, id := u.Name, u.Subject
				if q.Tenants {
					who, id = u.TenantName, u.Tenant
				}
				view = append(view, []any{u.Month, who, id, u.Action, u.Calls, u.Items, u.Refused})
			}
			write := view.write
			if asCSV {
				write = func(w io.Writer) error { return client.WriteAuditUsage(w, found.Usage) }
			}
			if err := a.show(&streamSink{out: a.stdout}, found, write); err != nil {
				return err
			}
			a.warnMissingNodes(found.Missing)
			if found.Since != "" {
				a.note("counted from %s on", stripControlChars(found.Since))
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.Month, "month", "", "only this month, such as 2026-12")
	f.BoolVar(&q.Tenants, "tenants", false, "each tenant as a whole")
	f.BoolVar(&asCSV, "csv", false, "write CSV for a spreadsheet")
	return cmd
}

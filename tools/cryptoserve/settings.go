package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

func (a *app) settingsCommand() *cobra.Command {
	return groupCommand("settings", "Show and change the limits and approvals of a tenant", []*cobra.Command{
		{
			Use: "show", Short: "Show the limits and approvals of the tenant",
			Long:    ". With --output json it is what\n'cryptoserve settings set' takes.",
			Example: "  cryptoserve settings show --output json > settings.json", RunE: printResult(a, (*client.Client).Settings, settingsView),
		},
		a.settingsSetCommand(),
	})
}

func settingsView(s wire.Settings) table {
	rate := func(r wire.Rate) string {
		if r.PerSecond == 0 {
			return "no limit"
		}
		return fmt.Sprintf("%d a second, %d at once", r.PerSecond, r.Burst)
	}
	budget := "no limit"
	if b := s.DecryptBudget; b != nil {
		budget = fmt.Sprintf("%d records and %d bytes in %d seconds (0 is no limit)", b.Records, b.Bytes, b.Seconds)
	}
	var approvals []string
	for _, r := range s.Approvals {
		approvals = append(approvals, fmt.Sprintf("%s (%d)", r.Act, r.Approvers))
	}
	wait := s.DestroyWaitDays
	if wait == 0 {
		wait = 7
	}
	return table{
		{"each address", rate(s.AddressRate)}, {"each subject", rate(s.SubjectRate)}, {"each context", rate(s.ContextRate)},
		{"decryption", budget}, {"need approval", cmp.Or(strings.Join(approvals, ", "), "none")},
		{"destruction waits", fmt.Sprintf("%d days", wait)}, {"need a passkey", cmp.Or(strings.Join(s.PasskeyRoles, ", "), "none")}, {"revision", s.Revision},
	}
}

func (a *app) settingsSetCommand() *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: "set [FILE]", Short: "Replace the limits and approvals of the tenant",
		Long: ` by those in a file, or on standard input,
in the form that 'cryptoserve settings show --output json' gives. The revision in it says
which settings the change is based on: if somebody changed them since, it is refused.`,
		Example: "  cryptoserve settings set settings.json --reason 'two approvers from now on'",
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := a.input(cmd.Context(), args)
			if err != nil {
				return err
			}
			req := wire.ChangeSettingsRequest{Reason: reason}
			if err := userfile.JSON(text, &req.Settings); err != nil {
				return &hintError{
					err:  fmt.Errorf("nothing has changed, for these are no settings: %w", err),
					hint: "begin with what 'cryptoserve settings show --output json' gives",
				}
			}
			return callWithApproval(cmd.Context(), a, withArg((*client.Client).ChangeSettings, req), settingsView)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, as `text`, for those who must approve it")
	return a.requireConfirmation("settings.change", false, noTarget, cmd)
}

func (a *app) approvalCommand() *cobra.Command {
	return groupCommand("approval", "Decide on acts that need more than one person", []*cobra.Command{
		configureList(a, &cobra.Command{
			Use: "list", Short: "List the acts that wait for approval, and what became of others", Example: "  cryptoserve approval list",
		}, false, (*client.Client).AllApprovals, []any{"ID", "ACT", "RESOURCE", "STATE", "APPROVED", "WANTED BY", "EXPIRES", "REASON"}, func(p wire.Approval) []any {
			return []any{p.ID, p.Act, p.Resource, p.State, approvalCountText(p), p.Requester, p.ExpiresAt, p.Reason}
		}),
		{
			Use: "show ID", Short: "Show one act that waits for approval", Long: ", or what became of it.",
			Example: "  cryptoserve approval show approval_0123456789abcdef", RunE: printResultOfArg(a, (*client.Client).Approval, approvalView),
		},
		a.approvalDecideCommand("approve", "Approve", true),
		a.approvalDecideCommand("reject", "Reject", false),
		{
			Use: "cancel ID", Short: "Withdraw a request of your own", Long: " that waits for approval.",
			Example: "  cryptoserve approval cancel approval_0123456789abcdef", RunE: printResultOfArg(a, (*client.Client).CancelApproval, approvalView),
		},
	})
}

// approvalCountText formats the number of approvals received and required.
func approvalCountText(p wire.Approval) string {
	n := 0
	for _, d := range p.Decisions {
		if d.Approve {
			n++
		}
	}
	return fmt.Sprintf("%d of %d", n, p.Required)
}

func approvalView(p wire.Approval) table {
	view := table{
		{"id", p.ID}, {"act", p.Act}, {"resource", p.Resource}, {"state", p.State}, {"approved", approvalCountText(p)},
		{"wanted by", p.Requester}, {"reason", p.Reason}, {"expires", p.ExpiresAt},
	}.addAll("it", p.Details)
	for _, d := range p.Decisions {
		said := "rejected by"
		if d.Approve {
			said = "approved by"
		}
		view = append(view, []any{said, d.User + " at " + d.At + " " + d.Reason})
	}
	return view
}

func (a *app) approvalDecideCommand(name, act string, approve bool) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: name + " ID", Short: act + " an act that somebody else wants",
		Long:    ". The approval that completes a request carries\nthe act out; one rejection ends it.",
		Example: "  cryptoserve approval " + name + " approval_0123456789abcdef --reason 'agreed on Monday'",
		RunE: printResultOfArg(a, func(c *client.Client, ctx context.Context, id string) (wire.Approval, error) {
			return c.Decide(ctx, id, approve, reason)
		}, approvalView),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, as `text`, for the record")
	return cmd
}

package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) dualControlCommand() *cobra.Command {
	var verified string
	change := func(cmd *cobra.Command, users []string) error {
		if err := a.confirmNominees(cmd); err != nil {
			return err
		}
		return a.changeDualControl(cmd, wire.DualControlChange{Action: cmd.Name(), Users: users, Request: verified})
	}
	const guarded = "\n\nUnder dual control, a second approver must run the same command within 24 hours."
	commands := []*cobra.Command{
		{
			Use: "enable USER...", Short: "Record approvers and require two of them",
			Long: `Record these operators as approvers. Joins, restores, cluster settings and the retirement
of master keys then need two of them. You must be an owner. USER is a name or an ID.` + guarded,
			Example: "  cryptoserve cluster dual-control enable alice bob", RunE: change,
		},
		{
			Use: "add USER...", Short: "Add approvers",
			Long:    `Add operators to the approvers. First verify that each account is held by its user.` + guarded,
			Example: "  cryptoserve cluster dual-control add carol", RunE: change,
		},
		{
			Use: "remove USER...", Short: "Remove approvers",
			Long: `Remove approvers, who keep their accounts and roles. If only one remains, that approver
can act alone.` + guarded,
			Example: "  cryptoserve cluster dual-control remove alice", RunE: change,
		},
		{
			Use: "disable", Short: "Stop recording approvers",
			Long: `Stop recording approvers. Dual control is then inferred from who invited whom. You must be
an owner.` + guarded,
			Example: "  cryptoserve cluster dual-control disable", RunE: change,
		},
	}
	for _, adding := range commands[:2] {
		adding.Flags().StringVar(&verified, "verified", "", "`ID` of the change, if another user has reset an account")
	}
	return groupCommand("dual-control", "Choose the operators who enforce dual control", commands)
}

// confirmNominees shows the pending requests that an add or enable command may complete, whose details name the users
// who could hold each account. It then asks for confirmation. Without a terminal, it does nothing.
func (a *app) confirmNominees(cmd *cobra.Command) error {
	action := cmd.Name()
	if action != "add" && action != "enable" || !isTerminal(a.stdin) {
		return nil
	}
	list, err := call(cmd.Context(), a, (*client.Client).ClusterRequests)
	if err != nil {
		return err
	}
	var details []string
	for _, r := range list.Requests {
		nominates := strings.HasPrefix(r.Resource, "add ") || strings.HasPrefix(r.Resource, "enable ")
		if r.Kind == "approvers" && nominates { // either command completes both
			details = append(details, "pending request "+r.ID+" by "+r.Requester+":")
			details = append(details, r.Details...)
		}
	}
	if len(details) == 0 {
		return nil
	}
	operationPlanText(a.stderr, &wire.ActPlan{Effects: details})
	return a.promptForWord(cmd.Context(), action)
}

func (a *app) approveApprovers(cmd *cobra.Command, r *wire.ClusterRequest) error {
	return a.changeDualControl(cmd, r.DualControlChange())
}

func (a *app) changeDualControl(cmd *cobra.Command, change wire.DualControlChange) error {
	return callAndPrint(cmd.Context(), a, withArg((*client.Client).ChangeDualControl, change),
		func(d wire.DualControl) table { return dualControlView(&d) })
}

// addDualControl ends a status with one line about dual control, or with all of its details. d is nil if it is unknown.
func (t table) addDualControl(d *wire.DualControl, verbose bool) table {
	if d == nil {
		return t
	}

	if verbose {
		return slices.Concat(t, table{nil}, dualControlView(d))
	}

	line := d.Summary
	if len(d.Approvers) > 0 {
		line += " (approvers: " + strings.Join(d.Approvers, ", ") + ")"
	}
	t = append(t, nil, []any{"dual control", line})
	if d.Mode == "off" {
		return t
	}
	return t.addIfSet("does not cover", strings.Join(d.NotCovered, "; "))
}

// dualControlView shows a summary, and then who can act alone.
func dualControlView(d *wire.DualControl) table {
	view := table{{"dual control", d.Summary}, {"dual control mode", d.Mode}}
	view = view.addIfSet("approvers", strings.Join(d.Approvers, ", "))
	view = view.addIfSet("can act alone", cmp.Or(strings.Join(d.CanActAlone, ", "), "nobody"))
	view = view.addIfSet("does not cover", strings.Join(d.NotCovered, "; "))
	return view.addAll("emergency route", d.EmergencyRoutes)
}

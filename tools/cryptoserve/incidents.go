package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) incidentCommand() *cobra.Command {
	cmd := groupCommand("incident", "End what a stolen token, a lost device, a person who left or a foreign hand on a node calls for",
		[]*cobra.Command{a.incidentApplicationCommand(), a.incidentUserCommand(), a.incidentNodeCommand(), a.incidentRecoveryCommand()})
	cmd.Long = `One act for each incident. Each first shows what it will end, what stays, and what is left
for you to do, and asks before it does anything. It works on all nodes at once.

  a token of an application was stolen    cryptoserve incident application APP
  somebody lost a laptop or a phone       cryptoserve incident person USER
  somebody has left                       cryptoserve incident person USER --left
  somebody else controlled a node         cryptoserve incident node NODE
  nobody knows who recovered access       cryptoserve incident recovery NAME`
	return cmd
}

const planHelp = `

It shows its plan first and asks. --dry-run stops there. --plan carries out exactly the
plan that was shown, and is refused with the new plan if anything has changed since.`

// planOptions holds the flags that confirm an incident response.
type planOptions struct {
	dryRun, yes bool
	plan        string
}

func (o *planOptions) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "show what it would end and what stays, and do nothing")
	cmd.Flags().BoolVar(&o.yes, "yes", false, "do not ask")
	cmd.Flags().StringVar(&o.plan, "plan", "", "carry out the plan with this `digest`, which --dry-run has shown, without asking")
}

// runIncidentAction shows the plan for an incident response and executes it. request returns the plan when called
// without a digest and executes it when called with one.
func (a *app) runIncidentAction(
	cmd *cobra.Command, o *planOptions, request func(c *client.Client, ctx context.Context, plan string) (wire.IncidentPlan, error),
) error {
	if o.dryRun && (o.yes || o.plan != "") {
		return commandUsageError(cmd, "--dry-run does nothing, so there is nothing to confirm with --yes or --plan")
	}
	show := func(p wire.IncidentPlan) error {
		return a.show(&streamSink{out: a.stdout}, p, func(w io.Writer) error { return planText(w, p) })
	}
	digest := o.plan
	switch {
	case o.yes && digest == "":
		digest = "any"
	case digest == "":
		plan, err := call(cmd.Context(), a, withArg(request, ""))
		if err != nil {
			return err
		}
		if o.dryRun {
			a.note("nothing was done; to do exactly this, repeat the command with --plan %s in place of --dry-run", stripControlChars(plan.Plan))
			return show(plan)
		}
		if !isTerminal(a.stdin) {
			return commandUsageError(cmd, "--yes is required without a terminal")
		}
		if err := planText(a.stderr, plan); err != nil {
			return err
		}
		if err := a.promptForWord(cmd.Context(), plan.Name); err != nil {
			return err
		}
		digest = plan.Plan
	}
	done, err := call(cmd.Context(), a, withArg(request, digest))
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Plan != nil {
		return errors.Join(planText(a.stderr, *refused.Plan), err)
	}
	if err != nil {
		return err
	}
	return show(done)
}

// planText writes a human-readable incident plan.
func planText(w io.Writer, p wire.IncidentPlan) error {
	var b strings.Builder
	ends := "WILL END"
	if p.Done {
		ends = "ENDED"
	}
	fmt.Fprintf(&b, "%s %s (%s)\n", p.Incident, stripControlChars(p.Name), stripControlChars(p.ID))
	for _, part := range []struct {
		title string
		items []wire.IncidentItem
	}{{ends, p.Ends}, {"STAYS", p.Stays}, {"LEFT FOR YOU TO DO", p.ToDo}} {
		if len(part.items) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n%s\n", part.title)
		for _, i := range part.items {
			fmt.Fprintf(&b, "  - %s\n", stripControlChars(i.What))
			for _, thing := range i.Things {
				fmt.Fprintf(&b, "      %s\n", stripControlChars(thing))
			}
			if more := i.Count - len(i.Things); more > 0 {
				fmt.Fprintf(&b, "      and %d more\n", more)
			}
			if i.Next != "" {
				fmt.Fprintf(&b, "    next: %s\n", stripControlChars(i.Next))
			}
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (a *app) incidentApplicationCommand() *cobra.Command {
	var req wire.ApplicationIncident
	var o planOptions
	cmd := &cobra.Command{
		Use: "application APP", Short: "End all tokens of an application of which one was stolen",
		Long: `End all access tokens and refresh tokens of an application of which one was stolen. Its
program needs new ones afterwards. APP is an id, or a name that only one application has.` + planHelp,
		Example: `  cryptoserve incident application billing --dry-run
  cryptoserve incident application app_billing_0123456789abcdef --disable --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.runIncidentAction(cmd, &o, func(c *client.Client, ctx context.Context, plan string) (_ wire.IncidentPlan, err error) {
				if req.Application, err = applicationID(c, ctx, args[0]); err != nil {
					return wire.IncidentPlan{}, err
				}
				req.Plan = plan
				return c.ContainApplication(ctx, req)
			})
		},
	}
	cmd.Flags().BoolVar(&req.Disable, "disable", false, "disable it too: it may do nothing until an administrator enables it")
	o.register(cmd)
	return cmd
}

func (a *app) incidentUserCommand() *cobra.Command {
	var req wire.PersonIncident
	var o planOptions
	var heir string
	cmd := &cobra.Command{
		Use: "person USER", Short: "End all that a person who lost a device, or has left, can sign in with",
		Long: `End the sessions and the password of a person who has lost a device, and everything that
was left open with them: invitations, approvals, codes for nodes. With --left the user is
disabled too. The applications that they created go on working unless
--revoke-applications ends their tokens.
` + usersHelp + planHelp,
		Example: `  cryptoserve incident person alice --dry-run
  cryptoserve incident person alice --left --revoke-applications --hand-over bob`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.runIncidentAction(cmd, &o, func(c *client.Client, ctx context.Context, plan string) (_ wire.IncidentPlan, err error) {
				if req.User, err = userID(c, ctx, args[0]); err != nil {
					return wire.IncidentPlan{}, err
				}
				if heir != "" {
					if req.HandOverTo, err = userID(c, ctx, heir); err != nil {
						return wire.IncidentPlan{}, err
					}
				}
				req.Plan = plan
				return c.ContainPerson(ctx, req)
			})
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&req.Left, "left", false, "they have left: disable the user")
	flags.BoolVar(&req.RevokeApplications, "revoke-applications", false, "end the tokens of the applications that they created; the programs need new ones")
	flags.StringVar(&heir, "hand-over", "", "the `user` who takes over the applications that they created")
	o.register(cmd)
	return cmd
}

func (a *app) incidentRecoveryCommand() *cobra.Command {
	var req wire.RecoveryIncident
	var o planOptions
	cmd := &cobra.Command{
		Use: "recovery NAME", Short: "End who came in by a recovery of access that nobody knows of",
		Long: `, in any tenant: the user is
disabled, and their sessions, what they left open and the tokens of their applications
end. An invitation that is not used yet is withdrawn. It takes an operator. NAME is who
'cryptoserve cluster status' names below access-recovered, or their id.` + planHelp,
		Example: "  cryptoserve incident recovery eve --dry-run\n  cryptoserve incident recovery 'eve in default' --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.runIncidentAction(cmd, &o, func(c *client.Client, ctx context.Context, plan string) (wire.IncidentPlan, error) {
				req.Who, req.Plan = args[0], plan
				return c.ContainRecovered(ctx, req)
			})
		},
	}
	o.register(cmd)
	return cmd
}

func (a *app) incidentNodeCommand() *cobra.Command {
	var req wire.NodeIncident
	var o planOptions
	cmd := &cobra.Command{
		Use: "node NODE", Short: "Remove a node that somebody else may have controlled",
		Long: `, for good, and end all
sessions but yours, open invitations of users, and everything with which a node could
join. Ask another node than the one in question (--server). NODE is an id, see
'cryptoserve cluster members'.` + planHelp,
		Example: "  cryptoserve incident node node_0123456789abcdef --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.runIncidentAction(cmd, &o, func(c *client.Client, ctx context.Context, plan string) (wire.IncidentPlan, error) {
				req.Node, req.Plan = args[0], plan
				return c.ContainNode(ctx, req)
			})
		},
	}
	cmd.Flags().BoolVar(&req.Force, "force", false, "even if the nodes that are left cannot write then")
	o.register(cmd)
	return cmd
}

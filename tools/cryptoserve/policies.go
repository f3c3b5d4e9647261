package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) policyCommand() *cobra.Command {
	head := []any{"NAME", "ENFORCEMENT", "ENABLED", "CONTEXTS", "OPERATIONS", "DESCRIPTION"}
	line := func(p wire.Policy) []any {
		return []any{p.Name, p.Enforcement, p.Enabled, allOr(p.Contexts), allOr(p.Operations), p.Description}
	}
	return groupCommand("policy", "Make, test and manage rules that operations must meet", []*cobra.Command{
		a.policyCreateCommand(),
		configureList(a, &cobra.Command{Use: "list", Short: "List the policies", Example: "  cryptoserve policy list"},
			true, (*client.Client).AllPolicies, head, line),
		{
			Use: "show NAME", Short: "Show a policy", Long: " with its expression.", Example: "  cryptoserve policy show strong",
			RunE: printResultOfArg(a, (*client.Client).Policy, policyView),
		},
		a.policyChangeCommand(),
		a.deleteCommand("policy", "Delete a policy", ".\nFrom then on nothing has to meet it.", (*client.Client).DeletePolicy),
		a.policyTestCommand(),
		a.policyReplayCommand(),
		{
			Use: "defaults", Short: "List policies to begin with; none is in force until it is created", Example: "  cryptoserve policy defaults",
			RunE: printResult(a, (*client.Client).PolicyDefaults, func(list []wire.Policy) table {
				view := table{head}
				for _, p := range list {
					view = append(view, line(p))
				}
				return view
			}),
		},
	})
}

func policyView(p wire.Policy) table {
	return table{
		{"name", p.Name}, {"description", p.Description}, {"expression", p.Expression}, {"message", p.Message}, {"enforcement", p.Enforcement},
		{"contexts", allOr(p.Contexts)}, {"operations", allOr(p.Operations)}, {"enabled", p.Enabled},
	}
}

func allOr(list []string) string { return cmp.Or(strings.Join(list, ","), "all") }

// policyOptions holds the flags shared by 'policy create' and 'policy change'.
type policyOptions struct {
	wire.PolicySpec

	disabled bool
}

func (o *policyOptions) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&o.Expression, "expression", "", "the rule in `CEL`: true lets an operation pass")
	flags.StringVar(&o.Enforcement, "enforcement", "enforce", "`none, warn or enforce`")
	flags.StringVar(&o.Message, "message", "", "one line of `text` that callers read when it is not met")
	flags.StringVar(&o.Description, "description", "", "what it is for, as `text`")
	flags.StringSliceVar(&o.Contexts, "context", nil, "`name` of a context that it is for (default all); can be repeated")
	flags.StringSliceVar(&o.Operations, "operation", nil, "`action` that it is for, such as crypto.encrypt, or protect or process (default all); can be repeated")
	flags.BoolVar(&o.disabled, "disabled", false, "save it without putting it in force")
}

// applyTo returns the settings of p, overridden by the flags that were set.
func (o *policyOptions) applyTo(cmd *cobra.Command, p *wire.Policy) wire.PolicySpec {
	resetUnsetFlags(cmd, func() {
		o.PolicySpec = wire.PolicySpec{
			Description: p.Description, Expression: p.Expression, Message: p.Message, Enforcement: p.Enforcement,
			Contexts: p.Contexts, Operations: p.Operations,
		}
		o.disabled = !p.Enabled
	})
	enabled := !o.disabled
	o.Enabled = &enabled
	return o.PolicySpec
}

func (a *app) policyCreateCommand() *cobra.Command {
	var o policyOptions
	var from string
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Make a policy that operations must meet",
		Long: ` from now on. Its rule is an expression in CEL
(https://cel.dev) over the algorithm in use, the context, the application, the operation,
data.size and now; it is checked before it is saved. --default takes one of
'cryptoserve policy defaults', with the options that are given changed.`,
		Example: `  cryptoserve policy create strong --expression 'algorithm.key_bits >= 256'
  cryptoserve policy create no-legacy-algorithms --default no-legacy-algorithms
  cryptoserve policy create office-hours --enforcement warn --expression 'now.getHours() < 20'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if from == "" && o.Expression == "" {
				return commandUsageError(cmd, "--expression CEL is required")
			}
			return callAndPrint(cmd.Context(), a, func(c *client.Client, ctx context.Context) (wire.Policy, error) {
				base := wire.Policy{Enforcement: "enforce", Enabled: true}
				if from != "" {
					var err error
					if base, err = defaultPolicy(ctx, c, from); err != nil {
						return base, err
					}
				}
				return c.CreatePolicy(ctx, wire.CreatePolicyRequest{Name: args[0], PolicySpec: o.applyTo(cmd, &base)})
			}, policyView)
		},
	}
	o.register(cmd)
	cmd.Flags().StringVar(&from, "default", "", "`name` of a default to begin with")
	return cmd
}

func defaultPolicy(ctx context.Context, c *client.Client, name string) (wire.Policy, error) {
	list, err := c.PolicyDefaults(ctx)
	if err != nil {
		return wire.Policy{}, err
	}
	for _, p := range list {
		if p.Name == name {
			return p, nil
		}
	}
	return wire.Policy{}, &hintError{err: errors.New("there is no such default"), hint: "see 'cryptoserve policy defaults'"}
}

func (a *app) policyChangeCommand() *cobra.Command {
	var o policyOptions
	cmd := &cobra.Command{
		Use: "change NAME", Short: "Change a policy",
		Long: ": only what an option names. --disabled=false puts it in force again.",
		Example: `  cryptoserve policy change strong --enforcement warn
  cryptoserve policy change strong --disabled`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return callAndPrint(cmd.Context(), a, func(c *client.Client, ctx context.Context) (wire.Policy, error) {
				now, err := c.Policy(ctx, args[0])
				if err != nil {
					return now, err
				}
				changed, err := c.ChangePolicy(ctx, args[0], o.applyTo(cmd, &now))
				a.warn(changed.Warnings)
				return changed, err
			}, policyView)
		},
	}
	o.register(cmd)
	return cmd
}

func (a *app) policyTestCommand() *cobra.Command {
	var req wire.PolicyTestRequest
	cmd := &cobra.Command{
		Use: "test --context CONTEXT --operation ACTION", Short: "Explain what policies would make of an operation",
		Long: `. Nothing is encrypted or signed.

The exit code is 0 when the operation would be allowed and 3 when it would not.`,
		Example: `  cryptoserve policy test --context user-pii --operation crypto.encrypt --bytes 1000
  cryptoserve policy test --context user-pii --operation crypto.encrypt --expression 'data.size < 100'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := call(cmd.Context(), a, withArg((*client.Client).TestPolicy, req))
			if err != nil {
				return err
			}
			if err = a.print(answer, verdictView(answer)); err == nil && !answer.Allowed {
				err = &hintError{err: errDenied, hint: "the table shows which policy is not met, or the reason"}
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&req.Context, "context", "", "`name` of the context (required)")
	flags.StringVar(&req.Operation, "operation", "", "`action`, such as crypto.encrypt (required)")
	flags.StringVar(&req.Application, "application", "", "`id` of the application; without it grants do not count")
	flags.StringVar(&req.Algorithm, "algorithm", "", "`name` of an algorithm instead of the context's own")
	flags.StringVar(&req.Expression, "expression", "", "a rule in `CEL` to try that is not saved")
	flags.IntVar(&req.Bytes, "bytes", 0, "`size` of the data")
	markRequired(cmd, "context", "operation")
	return cmd
}

// errDenied is returned by 'policy test' when the operation would be denied.
var errDenied = errors.New("the operation would be refused")

func verdictView(v wire.PolicyTestResponse) table {
	view := table{{"allowed", v.Allowed}, {"algorithm", v.Algorithm}}.addIfSet("reason", v.Reason)
	for _, d := range v.Decisions {
		said := "met"
		if !d.Met {
			said = "not met: " + d.Message
		}
		if d.Error != "" {
			said += " (" + d.Error + ")"
		}
		view = append(view, []any{"policy " + d.Policy, fmt.Sprintf("%s, %s", d.Enforcement, said)})
	}
	return view.addAll("warning", v.Warnings)
}

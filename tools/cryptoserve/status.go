package main

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
)

func (a *app) statusCommand() *cobra.Command {
	return a.localFlag(&cobra.Command{
		Use: "status", Short: "Show what state a node is in, and what to do about it",
		Long: `Show what state a node is in, why, and what to do about it. It needs no token. After
'cryptoserve login' it also shows what waits for your decision. Without a server or a
login it queries the node on this host; run it as root or the service account for that.

The exit code is 0 when the node serves (operational or degraded) and 4 when it does
not serve or cannot be reached.`,
		Example: `  cryptoserve status
  cryptoserve status --server https://node-1:8443 --ca ca.pem
  cryptoserve status --output json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			to, err := a.connection(false)
			if err != nil {
				return err
			}
			state, err := a.nodeState(cmd.Context(), to)
			if err != nil {
				return err
			}
			view := append(table{}.addIfSet("summary", state.Summary),
				table{{"state", state.State}, {"node", state.Node}, {"cluster", state.Cluster}, {"version", state.Version}}...)
			switch days := state.AuditDaysLeft; {
			case days >= 3650:
				view = append(view, []any{"audit disk", "has room for years"})
			case days > 0:
				view = append(view, []any{"audit disk", fmt.Sprintf("full in about %d days", days)})
			}
			view = view.addReasons("reason", state.Reasons)
			for _, w := range a.pendingApprovals(cmd.Context()) {
				view = append(view, []any{"waits for you", w.Kind + " " + w.ID + ": " + w.What + ", until " + w.Due}, []any{"next step", w.NextStep})
			}
			if err := a.print(state, view); err != nil || state.State == wire.StateOperational || state.State == wire.StateDegraded {
				return err
			}
			return &hintError{
				err:  fmt.Errorf("%w: its state is %s", errNotReady, stripControlChars(state.State)),
				hint: "follow the next step of each reason above, or read the node's log",
			}
		},
	})
}

// pendingApprovals returns the items that await the logged-in user's decision. It returns nil without a saved session
// or on any error.
func (a *app) pendingApprovals(ctx context.Context) []wire.Waiting {
	to, err := a.connection(true)
	if err != nil || !to.saved || a.output != outputTable {
		return nil
	}
	c, err := a.connect(to)
	if err != nil {
		return nil
	}
	overview, err := callWithTimeout(ctx, a, c, (*client.Client).Overview)
	if err != nil {
		return nil
	}
	return overview.Waiting
}

// addReasons appends each reason under the given label, followed by its next step.
func (t table) addReasons(name string, list []wire.Reason) table {
	for _, reason := range list {
		t = append(t, []any{name, reason.Code + ": " + reason.Detail}).addIfSet("next step", reason.NextStep)
	}
	return t
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the version of this program", Long: ", and of what it was built with.",
		Example: "  cryptoserve version --output json",
		RunE: func(*cobra.Command, []string) error {
			about := struct {
				Version  string `json:"version"`
				Go       string `json:"go"`
				Platform string `json:"platform"`
			}{version, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
			return a.print(about, table{{fmt.Sprintf("cryptoserve %s (%s, %s)", about.Version, about.Go, about.Platform)}})
		},
	}
}

// classNames returns the valid values of --class.
func classNames() []string {
	var names []string
	for c := algs.ClassAEAD; c.String() != algs.ClassUnknown.String(); c++ {
		names = append(names, c.String())
	}
	return names
}

func (a *app) algorithmsCommand() *cobra.Command {
	var class string
	cmd := &cobra.Command{
		Use: "algorithms", Short: "List the algorithms of a node and what its FIPS mode allows",
		Long: `List the algorithms of a node.

  approved     the algorithm, whoever computes it, is an approved one (FIPS 140-3):
               yes, process (to decrypt and verify only) or no
  runs in      what computes it: module (the Go Cryptographic Module) or library
  validated    that module, as it runs on this node, is a validated one
  token        keys can also be made and used in this node's token
  protect,     the FIPS mode of this node allows it to encrypt and sign,
  process      and to decrypt and verify`,
		Example: `  cryptoserve algorithms --class signature
  cryptoserve algorithms --output json | jq '.[] | select(.quantum_safe) | .name'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if class != "" && !slices.Contains(classNames(), class) {
				return commandUsageError(cmd, "--class must be one of %s", strings.Join(classNames(), ", "))
			}
			return callAndPrint(cmd.Context(), a, func(c *client.Client, ctx context.Context) ([]wire.Algorithm, error) {
				list, err := c.Algorithms(ctx)
				if class != "" {
					list = slices.DeleteFunc(list, func(row wire.Algorithm) bool { return row.Class != class })
				}
				return list, err
			}, algorithmsView)
		},
	}
	cmd.Flags().StringVar(&class, "class", "", "only those of a `class`: "+strings.Join(classNames(), ", "))
	return cmd
}

func algorithmsView(list []wire.Algorithm) table {
	view := table{{"NAME", "CLASS", "BITS", "QUANTUM-SAFE", "APPROVED", "RUNS IN", "VALIDATED", "TOKEN", "PROTECT", "PROCESS", "SOURCE"}}
	for _, r := range list {
		view = append(view, []any{
			r.Name, r.Class, r.SecurityBits, r.QuantumSafe, r.ApprovedAlgorithm, r.RunsIn, r.ValidatedModule, r.TokenKeys, r.Protect, r.Process,
			r.Source,
		})
	}
	return view
}

func (a *app) fipsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "fips", Short: "Show the FIPS mode of a node and what is behind it",
		Long: `Show the FIPS mode of a node, which cryptographic module it runs, whether that one is
validated, and which approved algorithms are computed outside of it.`,
		Example: "  cryptoserve fips --output json",
		RunE: printResult(a, (*client.Client).FIPS, func(f wire.FIPSResponse) table {
			return table{
				{"mode", f.Mode}, {"module", f.Module}, {"module enabled", f.ModuleEnabled}, {"module enforced", f.ModuleEnforced},
				{"validated module", f.ValidatedModule}, {"approved algorithms", fmt.Sprintf("%d of %d", f.ApprovedAlgorithms, f.Algorithms)},
				{"approved, outside the module", cmp.Or(strings.Join(f.OutsideModule, ", "), "none")}, {"token", f.Token},
			}
		}),
	}
}

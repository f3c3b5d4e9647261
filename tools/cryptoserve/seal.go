package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

func (a *app) sealCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "seal [NODE] --yes", Short: "Have nodes log out of their tokens and forget every key",
		Long: `Have a node log out of its token and forget every key, at once: the one that you ask, the
one that is named, or all with --all. It serves nothing until somebody runs 'cryptoserve
unseal' on its machine, also after a restart. It needs no approval.`,
		Example: `  cryptoserve seal node-2 --yes
  cryptoserve seal --all --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && len(args) > 0 {
				return commandUsageError(cmd, "name a node or use --all, not both")
			}
			act, target, named := "node.seal", noTarget, strings.Join(args, "")
			switch {
			case all:
				act = "cluster.seal"
			case named != "":
				target = targetByLookup(memberID)
			}
			if err := a.confirmOperation(cmd, act, true, target, args); err != nil {
				return err
			}
			seal := func(c *client.Client, ctx context.Context, id string) ([]wire.SealedNode, error) {
				return c.Seal(ctx, wire.SealRequest{Node: id, All: all})
			}
			nodes, err := call(cmd.Context(), a, withArg(byID(memberID, seal), named))
			if err != nil {
				return err
			}
			view, open := table{{"NODE", "ID", "STATE"}}, 0
			for _, n := range nodes {
				state := wire.StateSealed
				if !n.Sealed {
					state, open = "NOT SEALED: "+n.Reason, open+1
				}
				view = append(view, []any{n.Name, n.ID, state})
			}
			if err := a.print(nodes, view); err != nil || open == 0 {
				return err
			}
			return &hintError{err: fmt.Errorf("%d of %d nodes are not sealed", open, len(nodes)), hint: "stop 'cryptoserved' on their machines"}
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "every node of the cluster")
	cmd.Flags().Bool("yes", false, "do not ask")
	cmd.Annotations = map[string]string{operationAnnotation: "node.seal cluster.seal"}
	return cmd
}

func (a *app) unsealCommand() *cobra.Command {
	var setup, file string
	cmd := &cobra.Command{
		Use: "unseal", Short: "Open the token of a node that is sealed",
		Long: `Open the token of the node on this machine, which then serves. Run it as a user who may read
the data directory of the node, such as root.

A node that has the PIN in a file or a credential uses that one. Otherwise it is asked
for on the terminal without showing it, or read from --pin-file. A token allows few
wrong ones in a row, and then locks.`,
		Example: `  cryptoserve unseal
  cryptoserve unseal --setup /srv/node-1/setup.json --pin-file - < pin`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			setup = a.setupPath(cmd.Context(), setup)
			access, err := readSetup(cmd.Context(), setup)
			if err != nil {
				return err
			}
			switch {
			case access.Code == "":
				a.note("this node is not sealed")
				return a.awaitUnsealed(cmd.Context(), setup, nil)
			case access.State != wire.StateSealed:
				return &hintError{err: errors.New("this node has not been set up, so it has no token to open"), hint: "run 'cryptoserve init'"}
			}
			var req wire.UnsealRequest
			if file != "" || !access.PIN {
				pin, err := a.password(cmd.Context(), file, false)
				if err != nil {
					return err
				}
				clean, err := userfile.PIN([]byte(pin))
				if err != nil {
					return fmt.Errorf("the PIN was not used: %w", err)
				}
				req.PIN = string(clean)
			}
			c, err := a.setupClient(cmd.Context(), &access)
			if err != nil {
				return err
			}
			if err := c.Unseal(cmd.Context(), req); err != nil {
				if problemCode(err) == "forbidden" {
					err = &hintError{err: err, hint: "make sure that this is the right PIN before you try again"}
				}
				return err
			}
			return a.awaitUnsealed(cmd.Context(), setup, nil)
		},
	}
	cmd.Flags().StringVar(&setup, "setup", defaultSetupPath, "`file` in which the node shows its setup code")
	cmd.Flags().StringVar(&file, "pin-file", "", "`file` with the PIN, - for standard input")
	return cmd
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// masterKeyPoll is the polling interval while waiting for a new master key to become active.
const masterKeyPoll = time.Second

func (a *app) rotateMasterKeyCommand() *cobra.Command {
	var req wire.RotateMasterKeyRequest
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "rotate-master-key", Short: "Replace the master key and the wrapping keys",
		Long: `Replace the master key and the wrapping keys of the cluster, also because a node that was
removed has kept its token. One token makes the new ones, every other node's token gets
them as when it joined, and when all have them, new keys are made under them. Everything
goes on meanwhile, and what was encrypted before still opens.

With --rotate-keys every context and named key then gets a new version, so that the old
master key opens nothing that is encrypted from then on.

With --tenant it is a master key of the tenant's own: its first, or the next one. New keys
of that tenant are made under it, and no others. Each master key is replaced by itself: when
a node was lost, run the command for the cluster and for each such tenant.

The command waits until the new master key is active, at most as long as --wait says.
It is made without the command too: 'cryptoserve cluster master-key' tells how far it is,
and 'cryptoserve cluster cancel-rotation' cancels it.

Generation numbers that another cluster has used in the same HSM are skipped. A restored
cluster adopts keys that carry no cluster ID only if --generation selects them.`,
		Example: "  cryptoserve cluster rotate-master-key --rotate-keys\n  cryptoserve cluster rotate-master-key --tenant acme --rotate-keys",
		RunE: func(cmd *cobra.Command, _ []string) error {
			keys, err := call(cmd.Context(), a, withArg((*client.Client).RotateMasterKey, req))
			if err != nil {
				return err
			}
			keys, err = a.awaitMasterKey(cmd.Context(), keys, wait)
			if err != nil {
				return err
			}
			return a.print(keys, masterKeysView(keys))
		},
	}
	cmd.Flags().BoolVar(&req.RotateKeys, "rotate-keys", false, "then give every context and named key a new version")
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "`name` or id of the tenant whose own master key it is")
	cmd.Flags().Uint32Var(&req.Generation, "generation", 0, "`number` of the new generation (default: the next free one)")
	cmd.Flags().DurationVar(&wait, "wait", 5*time.Minute, "for how long to wait as `duration`; 0 is not at all")
	return cmd
}

func (a *app) cancelRotationCommand() *cobra.Command {
	return &cobra.Command{
		Use: "cancel-rotation", Short: "Cancel a master key rotation that has not finished",
		Long: `Cancel a master key rotation whose new key is not active yet. Nothing is encrypted under
that key, so no data is lost. The nodes delete the keys that the cluster created for the
rotation; keys from a vendor utility stay.`,
		Example: "  cryptoserve cluster cancel-rotation", RunE: printResult(a, (*client.Client).CancelRotation, masterKeysView),
	}
}

func (a *app) retireMasterKeyCommand() *cobra.Command {
	var req wire.RetireMasterKeyRequest
	cmd := &cobra.Command{
		Use: "retire-master-key GENERATION --yes", Short: "Delete a master key that nothing needs from all tokens",
		Long: `Delete a master key and its wrapping keys from the tokens of all nodes, for good.

It is refused while anything needs them, by name: 'cryptoserve cluster master-key' says
what, and what ends that. It is refused too while there are backups that need it, and
while a node, a target or a backup does not tell. The first master key always stays.

A restored cluster deletes a key of the original cluster only with --delete-inherited.
--abandon retires a key without deleting anything. Use it for an inherited key that the
original cluster still uses, or for a key that no HSM has: data under a lost key stays
unreadable, and status stops reporting the key as missing.

Where there are two operators both run this command within a day.`,
		Example: "  cryptoserve cluster retire-master-key 2 --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			retire := func(c *client.Client, ctx context.Context, generation string) (wire.MasterKeys, error) {
				return c.RetireMasterKey(ctx, generation, req)
			}
			return callAndPrint(cmd.Context(), a, withArg(retire, args[0]), masterKeysView)
		},
	}
	cmd.Flags().BoolVar(&req.LoseBackups, "lose-backups", false, "even if there are backups that need this key, or may")
	cmd.Flags().BoolVar(&req.DeleteInherited, "delete-inherited", false, "delete it even if another cluster created it")
	cmd.Flags().BoolVar(&req.Abandon, "abandon", false, "retire it without deleting anything, also if it is lost")
	return a.requireConfirmation("cluster.master-key-retire", true, targetFromArg, cmd)
}

func (a *app) rotateCACommand() *cobra.Command {
	var req wire.RotateCARequest
	cmd := &cobra.Command{
		Use: "rotate-ca", Short: "Replace the CA that programs trust",
		Long: `Replace the CA that issues the certificates of the API, in two steps. The first makes a new
one, and 'cryptoserve cluster ca' prints it together with the one before: give both to every
program. The second, with --use, has the nodes show certificates of the new one. Programs
that do not trust it by then refuse the nodes.

Do it after 'cryptoserve cluster rotate-master-key' when somebody has kept the token of a
node that was removed: it can issue certificates of the CA before.`,
		Example: "  cryptoserve cluster rotate-ca\n  cryptoserve cluster ca > ca.pem\n  cryptoserve cluster rotate-ca --use",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return callAndPrint(cmd.Context(), a, withArg((*client.Client).RotateCA, req), func(done wire.RotateCAResponse) table {
				return table{{done.NextStep}}
			})
		},
	}
	cmd.Flags().BoolVar(&req.Use, "use", false, "have the nodes use the new CA, which every program trusts by now")
	return a.requireConfirmation("cluster.ca-rotate", false, noTarget, cmd)
}

var (
	errRotationBlocked  = errors.New("the new master key is not active yet")
	errRotationCanceled = errors.New("the rotation was canceled")
)

// awaitMasterKey polls until the newest master key is active or wait has elapsed.
func (a *app) awaitMasterKey(ctx context.Context, keys wire.MasterKeys, wait time.Duration) (wire.MasterKeys, error) {
	until := time.Now().Add(wait)
	told := ""
	if wait == 0 || len(keys.Generations) == 0 {
		return keys, nil
	}
	started := keys.Generations[len(keys.Generations)-1]
	for {
		i := slices.IndexFunc(keys.Generations, func(m wire.MasterKey) bool {
			return m.Generation == started.Generation && m.BeganAt == started.BeganAt
		})
		if i >= 0 && keys.Generations[i].ActiveAt != "" {
			return keys, nil
		}
		if i < 0 || keys.Generations[i].RetiredAt != "" {
			return keys, errRotationCanceled
		}
		if keys.NextStep != told {
			told = keys.NextStep
			a.note("%s", stripControlChars(told))
		}
		if time.Now().After(until) {
			return keys, &hintError{err: errRotationBlocked, hint: "check its progress with 'cryptoserve cluster " +
				"master-key', or cancel it with 'cryptoserve cluster cancel-rotation'"}
		}
		select {
		case <-ctx.Done():
			return keys, context.Cause(ctx)
		case <-time.After(masterKeyPoll):
		}
		now, err := call(ctx, a, (*client.Client).MasterKeys)
		switch {
		case err == nil:
			keys = now
		case exitCode(err) != exitNotReady || ctx.Err() != nil || time.Now().After(until):
			return keys, err // only transient unavailability is retried
		}
	}
}

func masterKeysView(keys wire.MasterKeys) table {
	view := table{{"GENERATION", "STATE", "TENANT", "CHECK VALUE", "SINCE", "KEY VERSIONS", "NODES", "REMOVED NODES"}}
	for _, m := range keys.Generations {
		state := "kept"
		switch {
		case m.Protects:
			state = "active"
		case m.Abandoned:
			state = "abandoned"
		case m.ActiveAt == "" && m.RetiredAt != "":
			state = "canceled"
		case m.ActiveAt == "":
			state = "on its way"
		case m.RetiredAt != "":
			state = "retired"
		}
		holds := 0
		for _, n := range m.Nodes {
			if n.Holds {
				holds++
			}
		}
		view = append(view, []any{
			m.Generation, state, cmp.Or(m.Tenant, m.TenantID), m.KCV, cmp.Or(m.ActiveAt, m.BeganAt), m.KeyVersions,
			fmt.Sprintf("%d of %d", holds, len(m.Nodes)), strings.Join(m.Removed, ", "),
		})
	}
	if len(keys.Generations) > 1 {
		view = append(view, masterKeyDependentsView(keys)...)
	}
	if keys.NextStep != "" {
		view = append(view, nil, []any{keys.NextStep})
	}
	return view
}

// masterKeyDependentsView lists the objects that still depend on superseded master keys.
func masterKeyDependentsView(keys wire.MasterKeys) table {
	view := table{nil, {"GENERATION", "NEEDED BY", "STATE", "COUNT", "ENDS"}}
	for _, m := range keys.Generations {
		if m.Protects || m.ActiveAt == "" || m.RetiredAt != "" {
			continue
		}
		for _, n := range m.NeededBy {
			view = append(view, []any{m.Generation, n.Words(), n.State, n.Count, n.Ends})
		}
		if len(m.NeededBy) == 0 {
			view = append(view, []any{m.Generation, "nothing"})
		}
	}
	return view
}

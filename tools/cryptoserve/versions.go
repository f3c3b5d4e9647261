package main

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// versionCommands returns the key subcommands that manage the lifecycle of key versions.
func (a *app) versionCommands() []*cobra.Command {
	return []*cobra.Command{
		a.keyVersionsCommand(),
		{
			Use: "version VERSION", Short: "Show a key version by its id", Long: ", which ciphertexts and audit records name.",
			Example: "  cryptoserve key version key_user-pii_0123456789abcdef", RunE: printResultOfArg(a, (*client.Client).Version, versionView),
		},
		a.keyUsageCommand(),
		a.changeVersionCommand("suspend", "key.suspend", "Stop every use of a key version until it is resumed",
			"It neither protects nor processes. What it encrypted cannot be read meanwhile.", (*client.Client).SuspendVersion),
		a.changeVersionCommand("resume", "", "Let a suspended key version serve again",
			"It protects again only if no other version came to protect meanwhile.", (*client.Client).ResumeVersion),
		a.changeVersionCommand("deactivate", "key.deactivate", "End the protection with a key version",
			"What it protected can still be processed. If it was the active version, rotate next:\nuntil then nothing protects.",
			(*client.Client).DeactivateVersion),
		a.changeVersionCommand("compromise", "key.compromise", "Mark a key version as known to others, for good",
			"It protects nothing any more, and processes only for applications that may use\ncompromised versions.",
			(*client.Client).CompromiseVersion),
		a.keyDestroyCommand(),
		a.changeVersionCommand("cancel-destroy", "", "Take back the destruction of a key version that still waits",
			"It serves again as before.", (*client.Client).CancelDestruction),
		a.minVersionCommand("key", (*client.Client).SetKeyMinimum),
		{
			Use: "rotation NAME DAYS", Short: "Set the age at which a key is rotated automatically",
			Long: `Set at which age in days a key is rotated by itself. 0 is never. What older versions
protected can still be verified and decrypted.`,
			Example: "  cryptoserve key rotation invoices 90",
			RunE: func(cmd *cobra.Command, args []string) error {
				days, err := strconv.Atoi(args[1])
				if err != nil || days < 0 {
					return commandUsageError(cmd, "DAYS must be a number of days, or 0")
				}
				return callAndPrint(cmd.Context(), a, withArgs((*client.Client).SetKeyRotation, args[0], days), func(r wire.KeyRotation) table {
					return table{{"rotated every days", cmp.Or(strings.TrimPrefix(strconv.Itoa(r.Days), "0"), "never")}}
				})
			},
		},
	}
}

func (a *app) keyVersionsCommand() *cobra.Command {
	var contextName, key string
	cmd := &cobra.Command{
		Use:   "versions --context NAME | --key NAME",
		Short: "List the versions of a context's key, or of a key, with their state and use",
		Long: `List the versions of a context's key, or of a key, newest first, with their state and
use. Counts are of all nodes and lag behind by a minute or so.`,
		Example: `  cryptoserve key versions --context user-pii
  cryptoserve key versions --key invoices --output json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (contextName == "") == (key == "") {
				return commandUsageError(cmd, "one of --context NAME and --key NAME is required")
			}
			request := withArg((*client.Client).ContextVersions, contextName)
			if key != "" {
				request = withArg((*client.Client).KeyVersions, key)
			}
			return callAndPrint(cmd.Context(), a, request, versionsView)
		},
	}
	cmd.Flags().StringVar(&contextName, "context", "", "`name` of a context")
	cmd.Flags().StringVar(&key, "key", "", "`name` of a key")
	return cmd
}

func (a *app) keyUsageCommand() *cobra.Command {
	var contextName string
	cmd := &cobra.Command{
		Use: "usage", Short: "Tell which old key versions are still used",
		Long: `: those that another one replaced and that
processed something since. 'cryptoserve rewrap' moves data to the active version.`,
		Example: "  cryptoserve key usage --context user-pii",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return callAndPrint(cmd.Context(), a, withArg((*client.Client).KeyUsage, contextName), versionsView)
		},
	}
	cmd.Flags().StringVar(&contextName, "context", "", "only this context, by `name`, and the keys in it")
	return cmd
}

func versionsView(list []wire.Version) table {
	view := table{{"KEY ID", "VERSION", "KEY", "STATE", "PROTECTED", "PROCESSED", "LAST USE", "CREATED"}}
	for _, v := range list {
		state := v.State
		if v.DestroyAt != "" {
			state += ", destroyed at " + v.DestroyAt
		}
		view = append(view, []any{
			v.KeyID, v.Version, cmp.Or(v.Key, "-"), state, v.Protected, v.Processed,
			cmp.Or(max(v.LastProtectedAt, v.LastProcessedAt), "never"), v.CreatedAt,
		})
	}
	return view
}

func versionView(v wire.Version) table {
	return table{
		{"key id", v.KeyID}, {"version", v.Version}, {"context", v.Context}, {"key", v.Key}, {"state", v.State}, {"protects", v.Active},
		{"algorithm", v.Algorithm}, {"created", v.CreatedAt}, {"deactivated", v.DeactivatedAt}, {"to be destroyed", v.DestroyAt},
		{"destroyed", v.DestroyedAt}, {"reason", v.Reason}, {"protected", v.Protected}, {"processed", v.Processed},
		{"last use", max(v.LastProtectedAt, v.LastProcessedAt)}, {"can be shredded", v.Shreddable},
	}
}

// changeVersionCommand returns a command that changes the state of one key version. act names the destructive operation
// to confirm, or is empty.
func (a *app) changeVersionCommand(
	name, act, short, long string, change func(c *client.Client, ctx context.Context, keyID, reason string) (wire.Version, error),
) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: name + " VERSION", Short: short, Long: ".\n" + long, Example: "  cryptoserve key " + name + " key_user-pii_0123456789abcdef",
		RunE: func(cmd *cobra.Command, args []string) error {
			return callAndPrint(cmd.Context(), a, withArgs(change, args[0], reason), versionView)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, as `text`")
	if name == "compromise" {
		cmd.Use, cmd.Example = cmd.Use+" --reason TEXT", cmd.Example+" --reason 'found in a dump'"
		markRequired(cmd, "reason")
	}
	if act != "" {
		return a.requireConfirmation(act, false, targetFromArg, cmd)
	}
	return cmd
}

func (a *app) keyDestroyCommand() *cobra.Command {
	var req wire.DestroyRequest
	var days int
	cmd := &cobra.Command{
		Use: "destroy VERSION --reason TEXT", Short: "Destroy a key version when its waiting period is over",
		Long: `. What it encrypted and nobody has
moved to another version is lost then, for good. It is not used any more from now on,
so that whoever needs it notices; 'cryptoserve key cancel-destroy' takes it back.

It asks first, on a terminal, and needs --yes elsewhere.`,
		Example: "  cryptoserve key destroy key_user-pii_0123456789abcdef --reason 'customer left' --wait-days 30",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("wait-days") {
				req.WaitDays = &days
			}
			return callWithApproval(cmd.Context(), a, func(c *client.Client, ctx context.Context) (client.Changed[wire.DestroyResponse], error) {
				answer, err := c.DestroyVersion(ctx, args[0], req)
				a.warn(answer.Result.Warnings)
				return answer, err
			}, func(r wire.DestroyResponse) table { return versionView(r.Version) })
		},
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "why, as `text` (required)")
	cmd.Flags().IntVar(&days, "wait-days", 0, "waiting period in `days` (default: that of the tenant's settings)")
	markRequired(cmd, "reason")
	return a.requireConfirmation("key.destroy", true, targetFromArg, cmd)
}

// minVersionCommand returns the command that sets the minimum usable version of a context or named key.
func (a *app) minVersionCommand(
	of string, set func(c *client.Client, ctx context.Context, name string, version uint32) (wire.MinimumVersion, error),
) *cobra.Command {
	return a.requireConfirmation(of+".minimum-version", false, targetFromArg, &cobra.Command{
		Use: "minimum-version NAME VERSION", Short: "Close the versions of a " + of + " with lower numbers",
		Long: `: they process nothing until the minimum
is lowered again. 0 closes none. 'cryptoserve key usage' lists who would notice.`,
		Example: "  cryptoserve " + of + " minimum-version invoices 3",
		RunE: func(cmd *cobra.Command, args []string) error {
			version, err := strconv.ParseUint(args[1], 10, 32)
			if err != nil {
				return commandUsageError(cmd, "VERSION must be the number of a version, or 0")
			}
			return callAndPrint(cmd.Context(), a, withArgs(set, args[0], uint32(version)), func(m wire.MinimumVersion) table {
				return table{{"minimum version", m.Version}}
			})
		},
	})
}

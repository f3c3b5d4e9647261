package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

func (a *app) contextCommand() *cobra.Command {
	return groupCommand("context", "Make, list, change and rotate contexts", []*cobra.Command{
		a.contextCreateCommand(),
		configureList(a, &cobra.Command{
			Use: "list", Short: "List the contexts that the token may use", Long: ", in order of name.",
			Example: "  cryptoserve context list --output json",
		}, true, (*client.Client).AllContexts, []any{"NAME", "ALGORITHM", "FORMAT", "STATUS", "VERSION", "KEY ID", "DESCRIPTION"}, func(c wire.Context) []any {
			return []any{c.Name, c.Algorithm, c.Format, c.Status, c.Version, c.KeyID, c.Description}
		}),
		{
			Use: "rotate NAME", Short: "Make a new key version protect in a context",
			Long:    ". What was encrypted before stays readable;\n'cryptoserve rewrap' moves it to the new version.",
			Example: "  cryptoserve context rotate user-pii",
			RunE: printResultOfArg(a, (*client.Client).Rotate, func(r wire.RotateResponse) table {
				return table{{"context", r.Context}, {"version", r.Version}, {"key id", r.KeyID}, {"previous key id", r.Previous}}
			}),
		},
		{
			Use: "show NAME", Short: "Show a context, and what follows from its layers",
			Long:    "Show a context, its versions, newest first, and what follows from its layers and why.",
			Example: "  cryptoserve context show user-pii", RunE: printResultOfArg(a, (*client.Client).Context, contextView),
		},
		a.contextChangeCommand(),
		a.requireConfirmation("context.disable", false, targetFromArg, &cobra.Command{
			Use: "disable NAME", Short: "Make a context serve nothing until it is enabled",
			Long:    ".\nNothing is encrypted or decrypted in it then. Nothing is lost.",
			Example: "  cryptoserve context disable invoices", RunE: printResultOfArg(a, (*client.Client).DisableContext, contextView),
		}),
		{
			Use: "enable NAME", Short: "Make a disabled context serve again", Long: ".\nIts key versions are as they were before it was disabled.",
			Example: "  cryptoserve context enable invoices", RunE: printResultOfArg(a, (*client.Client).EnableContext, contextView),
		},
		a.minVersionCommand("context", (*client.Client).SetContextMinimum),
		a.deleteCommand("context", "Delete a context that is empty", `.
Empty means that every version of its key is destroyed, that it has no key and that no
application may use it.`, (*client.Client).DeleteContext),
		{
			Use: "explain FILE", Short: "Tell what layers resolve to, without making a context",
			Long: `Tell what layers resolve to and why, without making a context. The file holds JSON:

  {"data_identity": {"category": "health", "sensitivity": "critical", "phi": true},
   "regulatory": {"frameworks": ["HIPAA"]},
   "threat_model": {"adversaries": ["nation_state"], "protection_lifetime_days": 9125},
   "access_patterns": {"frequency": "medium"}}`,
			Example: "  cryptoserve context explain layers.json",
			RunE: func(cmd *cobra.Command, args []string) error {
				layers, err := readLayers(args[0])
				if err != nil {
					return err
				}
				return callAndPrint(cmd.Context(), a, withArg((*client.Client).ExplainContext, *layers), func(r wire.ExplainResponse) table {
					return append(table{{"algorithm", r.Algorithm}}, derivedView(&r.Derived)...)
				})
			},
		},
	})
}

func contextView(c wire.ContextDetail) table {
	view := table{
		{"name", c.Name}, {"description", c.Description}, {"algorithm", c.Algorithm}, {"format", c.Format}, {"derivation", c.Derivation},
		{"status", c.Status}, {"enforcement", c.AlgorithmPolicy.Enforcement}, {"key id", c.KeyID}, {"rotation days", c.RotationDays},
		{"self-service", c.SelfService}, {"consistency", c.Consistency}, {"client key seconds", c.ClientKeySeconds}, {"revision", c.Revision},
	}
	if c.Grants != nil {
		view = append(view, []any{"applications", *c.Grants})
	}
	for _, v := range c.Versions {
		view = append(view, []any{fmt.Sprintf("version %d", v.Version), []string{v.KeyID, v.State, v.Algorithm, v.CreatedAt}})
	}
	if c.Derived != nil {
		view = append(view, derivedView(c.Derived)...)
	}
	return view
}

func derivedView(d *wire.Derived) table {
	return table{
		{"layers ask for", d.Algorithm}, {"bits", d.MinimumSecurityBits}, {"quantum-resistant", d.QuantumResistant},
		{"new keys every", fmt.Sprintf("%d days", d.RotationDays)}, {"audit level", d.AuditLevel},
		{"other keys", []string{d.Suite.Signing, d.Suite.MAC, d.Suite.KDF, d.Suite.Hash}},
	}.addAll("because", d.Rationale)
}

// contextOptions holds the flags shared by 'context create' and 'context change'.
type contextOptions struct {
	wire.ChangeContextRequest

	policy       wire.AlgorithmPolicy
	rotationDays int
	layersFile   string
}

func (o *contextOptions) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&o.Description, "description", "", "what it is for, as `text`")
	flags.StringVar(&o.Algorithm, "algorithm", "", "`name` of its algorithm, see 'cryptoserve algorithms'")
	flags.IntVar(&o.Format, "format", 0, "ciphertext `format`, 3 or 4 (default 4)")
	flags.StringVar(&o.policy.Enforcement, "enforcement", "none", "`none, warn or enforce`")
	flags.StringSliceVar(&o.policy.AllowedAlgorithms, "allow", nil, "`name` of an algorithm that requests may choose; can be repeated")
	flags.StringSliceVar(&o.policy.AllowedCiphers, "allow-cipher", nil, "`cipher` of algorithms that requests may choose: AES, ChaCha20; can be repeated")
	flags.StringSliceVar(&o.policy.AllowedModes, "allow-mode", nil, "`mode` of such algorithms: gcm, gcm-siv, ccm, cbc, ctr, poly1305; can be repeated")
	flags.IntVar(&o.policy.MinimumBits, "minimum-bits", 0, "least `bits` of security")
	flags.BoolVar(&o.policy.RequireQuantumSafe, "require-quantum-safe", false, "only algorithms that withstand quantum computers")
	flags.StringVar(&o.layersFile, "layers", "", "what its data is, as JSON in a `file`")
	flags.IntVar(&o.rotationDays, "rotation-days", 0, "rotate automatically after so many `days`; 0 never (default: as the layers ask)")
	flags.Uint32Var(&o.RotateAfter, "rotate-after", 0, "rotate automatically after so many `messages`; 0 never")
	flags.BoolVar(&o.SelfService, "self-service", false, "developers may grant it to applications of their own")
	flags.StringVar(&o.Consistency, "consistency", "lease", "`lease or strict`: strict asks the cluster before each answer")
	flags.IntVar(&o.ClientKeySeconds, "client-key-seconds", 0, "how many `seconds` applications may use a message key by themselves; 0 never")
}

// algorithmPolicyFlags lists the flags that define an algorithm policy.
var algorithmPolicyFlags = []string{"enforcement", "allow", "allow-cipher", "allow-mode", "minimum-bits", "require-quantum-safe"}

// layersFileBytes limits the size of a layers file.
const layersFileBytes = 64 << 10

// readLayers reads a context's data classification layers from a JSON file.
func readLayers(name string) (*wire.Layers, error) {
	text, err := readFile("layers", name, layersFileBytes)
	if err != nil {
		return nil, err
	}
	var layers wire.Layers
	if err := userfile.JSON(text, &layers); err != nil {
		return nil, &hintError{
			err: fmt.Errorf("%s holds no layers: %w", name, err), hint: "see 'cryptoserve context explain --help' for an example",
		}
	}
	return &layers, nil
}

func (a *app) contextCreateCommand() *cobra.Command {
	var o contextOptions
	var derivation string
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Make a context with a first key version",
		Long: `. Only its name is needed.

Without --algorithm it encrypts with what the file of --layers resolves to, else with
AES-256-GCM, or with --require-quantum-safe with a hybrid. --enforcement says what happens
when a request names an algorithm other than --allow, --allow-cipher, --allow-mode,
--minimum-bits and --require-quantum-safe tell: none, warn or enforce.`,
		Example: `  cryptoserve context create invoices --description "what customers owe"
  cryptoserve context create archive --require-quantum-safe --enforcement enforce
  cryptoserve context create cards --allow AES-256-GCM --minimum-bits 256 --enforcement enforce`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			req := wire.CreateContextRequest{
				Name: args[0], Description: o.Description, Algorithm: o.Algorithm, Format: o.Format, Derivation: derivation,
				RotateAfter: o.RotateAfter, SelfService: o.SelfService, ClientKeySeconds: o.ClientKeySeconds,
			}
			if slices.ContainsFunc(algorithmPolicyFlags, cmd.Flags().Changed) {
				o.policy.AllowedAlgorithms = append([]string{}, o.policy.AllowedAlgorithms...) // never null
				req.AlgorithmPolicy = &o.policy
			}
			if cmd.Flags().Changed("consistency") {
				req.Consistency = o.Consistency
			}
			if cmd.Flags().Changed("rotation-days") {
				req.RotationDays = &o.rotationDays
			}
			if o.layersFile != "" {
				if req.Layers, err = readLayers(o.layersFile); err != nil {
					return err
				}
			}
			return callAndPrint(cmd.Context(), a, func(c *client.Client, ctx context.Context) (wire.Context, error) {
				made, err := c.CreateContext(ctx, req)
				a.warn(made.Warnings)
				return made, err
			}, func(c wire.Context) table {
				return table{
					{"name", c.Name}, {"description", c.Description}, {"algorithm", c.Algorithm}, {"format", c.Format}, {"derivation", c.Derivation},
					{"status", c.Status}, {"enforcement", c.AlgorithmPolicy.Enforcement}, {"key id", c.KeyID},
				}
			})
		},
	}
	o.register(cmd)
	cmd.Flags().StringVar(&derivation, "derivation", "", "`salted` (default) or deterministic")
	return cmd
}

func (a *app) contextChangeCommand() *cobra.Command {
	var o contextOptions
	cmd := &cobra.Command{
		Use: "change NAME", Short: "Change what a context is",
		Long: `: only what an option names. If somebody else changed it in
between, nothing happens and the exit code is 5.

A new algorithm or format makes a new key version. What was encrypted before stays
readable.`,
		Example: `  cryptoserve context change invoices --rotation-days 90
  cryptoserve context change invoices --layers invoices.json --enforcement enforce`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var layers *wire.Layers
			if o.layersFile != "" {
				if layers, err = readLayers(o.layersFile); err != nil {
					return err
				}
			}
			return callAndPrint(cmd.Context(), a, func(c *client.Client, ctx context.Context) (wire.ContextDetail, error) {
				now, err := c.Context(ctx, args[0])
				if err != nil {
					return now, err
				}
				resetUnsetFlags(cmd, func() {
					o.Revision, o.Description, o.SelfService, o.Consistency = now.Revision, now.Description, now.SelfService, now.Consistency
					o.ClientKeySeconds = now.ClientKeySeconds
					o.policy, o.rotationDays, o.RotateAfter = now.AlgorithmPolicy, now.RotationDays, uint32(min(now.RotateAfter, 1<<32-1))
				})
				o.AlgorithmPolicy, o.RotationDays, o.Layers = &o.policy, &o.rotationDays, now.Layers
				if layers != nil {
					o.Layers = layers
				}
				changed, err := c.ChangeContext(ctx, args[0], o.ChangeContextRequest)
				a.warn(changed.Warnings)
				return changed, err
			}, contextView)
		},
	}
	o.register(cmd)
	return cmd
}

// deleteCommand returns a command that deletes a resource by name.
func (a *app) deleteCommand(what, short, long string, drop func(*client.Client, context.Context, string) error) *cobra.Command {
	return a.requireConfirmation(what+".delete", true, targetFromArg, &cobra.Command{
		Use: "delete NAME --yes", Short: short, Long: long, Example: "  cryptoserve " + what + " delete invoices --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			return callAndPrint(cmd.Context(), a, withArg(withoutResult(drop), args[0]), func(struct{}) table { return table{{"deleted", args[0]}} })
		},
	})
}

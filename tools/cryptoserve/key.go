package main

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) keyCommand() *cobra.Command {
	return groupCommand("key", "Make, import and manage key objects, and encrypt to them", append(a.versionCommands(),
		a.keyCreateCommand(),
		configureList(a, &cobra.Command{
			Use: "list", Short: "List the keys that the token may use", Long: ", in order of name.", Example: "  cryptoserve key list --output json",
		}, true, (*client.Client).AllKeys, []any{"NAME", "CONTEXT", "PURPOSE", "ALGORITHM", "PROTECTION", "STATUS", "VERSIONS", "DESCRIPTION"}, func(k wire.Key) []any {
			return []any{k.Name, k.Context, k.Purpose, k.Algorithm, k.Protection, k.Status, len(k.Versions), k.Description}
		}),
		&cobra.Command{
			Use: "show NAME", Short: "Show a key and its versions", Long: ", newest first.", Example: "  cryptoserve key show invoices",
			RunE: printResultOfArg(a, (*client.Client).Key, keyView),
		},
		&cobra.Command{
			Use: "rotate NAME", Short: "Give a key a new version, which protects from now on",
			Long:    ".\nWhat older versions signed or encrypted can still be verified and decrypted.",
			Example: "  cryptoserve key rotate invoices", RunE: printResultOfArg(a, (*client.Client).RotateKey, keyView),
		},
		a.requireConfirmation("key.disable", false, targetFromArg, &cobra.Command{
			Use: "disable NAME", Short: "Make a key serve nothing until it is enabled",
			Long:    ".\nIt neither protects nor processes then. Nothing is lost.",
			Example: "  cryptoserve key disable invoices", RunE: printResultOfArg(a, (*client.Client).DisableKey, keyView),
		}),
		&cobra.Command{
			Use: "enable NAME", Short: "Make a disabled key serve again", Long: ".\nIts versions are as they were before it was disabled.",
			Example: "  cryptoserve key enable invoices", RunE: printResultOfArg(a, (*client.Client).EnableKey, keyView),
		},
		a.keyPublicCommand(),
		a.keyImportCommand(),
		configureList(a, &cobra.Command{
			Use: "imports", Short: "List the imports that were begun and not ended",
			Long:    ". Each ends by itself an hour after it\nbegan, or when the user begins the seventeenth after it.",
			Example: "  cryptoserve key imports",
		}, false, (*client.Client).AllImports, []any{"ID", "PROTECTION", "BY", "BEGAN", "UNTIL"}, func(i wire.Import) []any {
			return []any{i.ImportID, i.Protection, i.CreatedBy, i.CreatedAt, i.ExpiresAt}
		}),
		&cobra.Command{
			Use: "import-drop ID", Short: "Drop an import that was begun and not ended", Long: ". Keys that were imported stay.",
			Example: "  cryptoserve key import-drop import_0123456789abcdef",
			RunE:    printResultOfArg(a, withoutResult((*client.Client).DropImport), printDone("dropped")),
		},
		a.keyEncryptCommand(),
		a.keyDecryptCommand(),
	))
}

func keyView(k wire.Key) table {
	view := table{
		{"name", k.Name}, {"context", k.Context}, {"description", k.Description}, {"purpose", k.Purpose}, {"algorithm", k.Algorithm},
		{"protection", k.Protection}, {"status", k.Status}, {"key id", k.KeyID}, {"created", k.CreatedAt},
		{"approved algorithm", k.FIPS.ApprovedAlgorithm}, {"runs in", k.FIPS.RunsIn}, {"validated module", k.FIPS.ValidatedModule},
	}
	for _, v := range k.Versions {
		origin := "made here"
		if v.Imported {
			origin = "imported"
		}
		view = append(view, []any{fmt.Sprintf("version %d", v.Version), []string{v.KeyID, v.State, origin, v.CreatedAt}})
	}
	return view
}

// keyOptions holds the flags shared by 'key create' and 'key import'.
type keyOptions struct{ wire.CreateKeyRequest }

func (o *keyOptions) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&o.Context, "context", "", "`name` of the context that grants its use (required)")
	flags.StringVar(&o.Algorithm, "algorithm", "", "`name` of its algorithm, see 'cryptoserve algorithms' (required)")
	flags.StringVar(&o.Purpose, "purpose", "", "`sign, mac, kem, agree or encrypt` (default: what the algorithm is for)")
	flags.StringVar(&o.Protection, "protection", "", "where it is used: `host or hsm` (default host)")
	flags.StringVar(&o.Description, "description", "", "what it is for, as `text`")
	markRequired(cmd, "context", "algorithm")
}

func (o *keyOptions) check(cmd *cobra.Command) error {
	if !slices.Contains([]string{"", "host", protectionHSM}, o.Protection) {
		return commandUsageError(cmd, "--protection must be host or hsm")
	}
	return nil
}

const protectionHSM = "hsm"

func (a *app) keyCreateCommand() *cobra.Command {
	var o keyOptions
	cmd := &cobra.Command{
		Use: "create NAME --context CONTEXT --algorithm ALGORITHM", Short: "Make a key object with a new key",
		Long: `: to sign, for authentication codes, to encapsulate, to
agree on keys, or to be encrypted to. The private or secret half never leaves the
appliance. With --protection hsm it never leaves the token.`,
		Example: `  cryptoserve key create invoices --context general --algorithm ML-DSA-65
  cryptoserve key create web-tokens --context general --algorithm ECDSA-P256 --protection hsm`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(cmd); err != nil {
				return err
			}
			o.Name = args[0]
			return callAndPrint(cmd.Context(), a, withArg((*client.Client).CreateKey, o.CreateKeyRequest), keyView)
		},
	}
	o.register(cmd)
	return cmd
}

func (a *app) keyPublicCommand() *cobra.Command {
	var o resultOption
	var format string
	var version uint32
	cmd := &cobra.Command{
		Use: "public NAME", Short: "Write the public half of a key",
		Long: `: as PEM (SubjectPublicKeyInfo), as a JSON Web Key, or raw
as the algorithm's standard has it. Some algorithms have no PEM or JWK form.`,
		Example: `  cryptoserve key public invoices -o invoices.pem
  cryptoserve key public invoices --format jwk --version 1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains([]string{"pem", "jwk", "raw"}, format) {
				return commandUsageError(cmd, "--format must be pem, jwk or raw")
			}
			out, err := a.openSink(o.out)
			if err != nil {
				return err
			}
			defer out.Discard()
			answer, err := call(cmd.Context(), a, withArgs((*client.Client).PublicKey, args[0], version))
			if err != nil {
				return err
			}
			value, err := encodePublicKey(answer, format)
			if err != nil && a.output != outputJSON {
				return err
			}
			return a.show(out, answer, bytesWriter(value))
		},
	}
	o.registerOut(cmd)
	cmd.Flags().StringVar(&format, "format", "pem", "`pem, jwk or raw`")
	cmd.Flags().Uint32Var(&version, "version", 0, "`number` of the version (default: the one that protects)")
	return cmd
}

func encodePublicKey(k wire.PublicKeyResponse, format string) ([]byte, error) {
	switch {
	case format == "pem" && k.PEM != "":
		return []byte(k.PEM), nil
	case format == "jwk" && k.JWK != nil:
		text, err := json.MarshalIndent(k.JWK, "", "  ")
		return append(text, '\n'), err
	case format == "raw":
		return k.PublicKey, nil
	default:
		return nil, &hintError{
			err: fmt.Errorf("public keys of %s have no %s form", stripControlChars(k.Algorithm), format), hint: "try another --format: pem, jwk or raw",
		}
	}
}

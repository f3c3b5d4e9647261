package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/format/upstream"
	"cryptoserve/engine/sys/userfile"
)

const (
	// legacyRowsPerRequest and legacyBytes limit one request. The server accepts 1,000 keys and 1 MiB of JSON.
	legacyRowsPerRequest = 1000
	legacyBytes          = 512 << 10
	// masterBytes limits the length of the master key string and the salt.
	masterBytes = 64 << 10
	// ciphertextBytes limits the size of a --check file.
	ciphertextBytes = 64 << 20
)

// legacyImport holds the flags of import-legacy.
type legacyImport struct {
	masterFile, saltFile string
	number               uint32
	keys, checks         []string
	dryRun               bool

	// master is derived from the master key string and salt, and defaultMaster from the same string and the default
	// salt. Both are nil with --master-number.
	master, defaultMaster *upstream.Master
}

func (a *app) importLegacyCommand() *cobra.Command {
	var in legacyImport
	cmd := &cobra.Command{
		Use:   "import-legacy --keys FILE... (--master-file FILE --salt-file FILE | --master-number N)",
		Short: "Make what a deployment of the public original encrypted readable here",
		Long: `Make what a deployment of the public original of CryptoServe encrypted readable here. Its
ciphertexts can then be decrypted and rewrapped; nothing new is encrypted under its keys.

--master-file holds the value of its environment variable CRYPTOSERVE_MASTER_KEY and
--salt-file that of CRYPTOSERVE_HKDF_SALT (where it was not set: cryptoserve-local-salt),
as text, hex digits as they stand, without the line breaks at the end of each file.
From the two HMAC-SHA256(salt, master) is computed on this machine, wrapped for the
token and imported into it as cs-legacy-N; the strings themselves are not sent. N is
shown: --master-number N adds keys to a master key that was imported before.

--keys are exports of the tables keys and pqc_keys of its database, of all rows, as CSV
with the names of the columns or as JSON. Needed are id, context, tenant_id and version of
keys, and id, context, algorithm, private_key_nonce and encrypted_private_key of pqc_keys,
in hex or base64.

--check names files with old ciphertexts, raw or in base64 with one on each line. Before
anything is imported, each must fit its key: so a wrong master string or salt is found.
--dry-run does all checks, says what is missing, and changes nothing.

Each context must exist here under the same name. Rows are sent in parts. After an error or
a cut the same command can simply be run again: what is there already stays as it is.`,
		Example: `  cryptoserve import-legacy --master-file master.txt --salt-file salt.txt \
      --keys keys.csv --keys pqc_keys.csv --check old.txt --dry-run
  cryptoserve import-legacy --master-number 1 --keys more.json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch named := in.masterFile != "" || in.saltFile != ""; {
			case named && cmd.Flags().Changed("master-number"):
				return commandUsageError(cmd, "--master-number cannot be used together with --master-file and --salt-file")
			case !named && in.number == 0:
				return commandUsageError(cmd, "--master-file FILE and --salt-file FILE are required, or --master-number N")
			case named && (in.masterFile == "" || in.saltFile == ""):
				return commandUsageError(cmd, "--master-file and --salt-file are required together")
			case !named && len(in.checks) > 0:
				return commandUsageError(cmd, "--check needs --master-file and --salt-file: the server does not give an imported master key out")
			}
			if in.number == 0 {
				if err := a.readLegacyMaster(cmd.Context(), &in); err != nil {
					return err
				}
				defer clear(in.master[:])
				defer clear(in.defaultMaster[:])
			}
			return a.importLegacy(cmd.Context(), &in)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&in.masterFile, "master-file", "", "`file` with the master key string")
	flags.StringVar(&in.saltFile, "salt-file", "", "`file` with the salt string")
	flags.Uint32Var(&in.number, "master-number", 0, "`number` of a master key that was imported before")
	flags.StringArrayVar(&in.keys, "keys", nil, "CSV or JSON `file` with the rows of the keys; can be repeated (required)")
	flags.StringArrayVar(&in.checks, "check", nil, "`file` with old ciphertexts that must fit; can be repeated")
	flags.BoolVar(&in.dryRun, "dry-run", false, "check everything and change nothing")
	markRequired(cmd, "keys")
	return cmd
}

func (a *app) readLegacyMaster(ctx context.Context, in *legacyImport) error {
	if in.masterFile == "-" && in.saltFile == "-" {
		return usagef("standard input cannot be both: name a file for one of them")
	}
	master, err := a.readSecret(ctx, in.masterFile, masterBytes)
	if err != nil {
		return fmt.Errorf("read the file of --master-file: %w", err)
	}
	defer clear(master)
	salt, err := a.readSecret(ctx, in.saltFile, masterBytes)
	if err != nil {
		return fmt.Errorf("read the file of --salt-file: %w", err)
	}
	defer clear(salt)
	in.master = upstream.Extract(master, salt)
	in.defaultMaster = upstream.Extract(master, []byte(upstream.DefaultSalt))
	return nil
}

// legacySurvey summarizes the first pass over the key files.
type legacySurvey struct {
	contexts map[string]int // row count per context
	versions int
	pairs    int
	verified int // keys that matched the master key
}

// importLegacy runs all local checks before it sends the first row.
func (a *app) importLegacy(ctx context.Context, in *legacyImport) error {
	found, err := surveyLegacy(ctx, in)
	if err != nil {
		return err
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	if err := a.requireLegacyContexts(ctx, c, found); err != nil {
		return err
	}
	if found.verified == 0 && in.master != nil {
		a.note("nothing shows yet that master string and salt are right: --check FILE tries them on old ciphertexts")
	}
	total := wire.LegacyImportResponse{Master: in.number}
	if !in.dryRun {
		if total, err = a.sendLegacy(ctx, c, in, found.versions+found.pairs); err != nil {
			return err
		}
	}
	view := table{{"master number", total.Master}, {"keys", total.Keys}}
	if in.dryRun {
		view = table{
			{"data keys", found.versions}, {"hybrid keys", found.pairs}, {"tried and right", found.verified}, {"imported", "nothing (--dry-run)"},
		}
	}
	return a.print(total, view)
}

// surveyLegacy reads all key files and tests the master key against the sample ciphertexts and the first hybrid key
// pair.
func surveyLegacy(ctx context.Context, in *legacyImport) (*legacySurvey, error) {
	old, err := readLegacyCiphertexts(ctx, in.checks)
	if err != nil {
		return nil, err
	}
	found := &legacySurvey{contexts: map[string]int{}}
	for _, name := range in.keys {
		err := legacyRows(ctx, name, func(row legacyRow) error {
			found.contexts[row.context]++
			if row.pair != nil {
				found.pairs++
			} else {
				found.versions++
			}
			tried, named := old[row.keyID]
			if in.master == nil || !named && (row.pair == nil || found.pairs > 1) {
				return nil
			}
			delete(old, row.keyID)
			return in.verifyMasterKey(&row, tried, found)
		})
		if err != nil {
			return nil, fmt.Errorf("read the keys from %s: %w", name, err)
		}
	}
	if found.versions+found.pairs == 0 {
		return nil, &hintError{
			err:  fmt.Errorf("read the keys from %s: there are none", strings.Join(in.keys, ", ")),
			hint: "see 'cryptoserve import-legacy --help' for the form of the file",
		}
	}
	if len(old) > 0 {
		return nil, &hintError{
			err:  fmt.Errorf("old ciphertexts need keys that the files do not have: %s", truncatedList(slices.Sorted(maps.Keys(old)))),
			hint: "export all rows of the tables keys and pqc_keys, of each status",
		}
	}
	return found, nil
}

// verifyMasterKey returns an error if row does not match the master key. The hint mentions the default salt if that
// would match.
func (in *legacyImport) verifyMasterKey(row *legacyRow, old []*upstream.Ciphertext, found *legacySurvey) error {
	with := func(m *upstream.Master) (upstream.Verdict, error) {
		if row.pair != nil {
			p := row.pair
			return m.TryKeyPair(&upstream.KeyPair{
				KeyID: p.KeyID, Context: p.Context, Algorithm: p.Algorithm, Nonce: p.Nonce, Encrypted: p.EncryptedPrivateKey, WrapInfo: p.WrapInfo,
			})
		}
		v := upstream.Version{KeyID: row.version.KeyID, Context: row.version.Context, Tenant: row.version.Tenant, Number: row.version.Version}
		best := upstream.Mismatch
		for _, c := range old {
			verdict, err := m.Try(c, &v)
			if err != nil || verdict == upstream.Match {
				return verdict, err
			}
			best = max(best, verdict)
		}
		return best, nil
	}
	verdict, err := with(in.master)
	switch {
	case err != nil:
		return err
	case verdict == upstream.Match:
		found.verified++
		return nil
	case verdict == upstream.Inconclusive:
		return &hintError{
			err:  fmt.Errorf("the ciphertexts of key %s do not open", row.keyID),
			hint: "--check takes such that were encrypted without associated data; if these were, master string or salt is wrong",
		}
	}
	hint := "compare CRYPTOSERVE_MASTER_KEY and CRYPTOSERVE_HKDF_SALT as its service had them; HKDF_SALT reaches no key"
	if other, err := with(in.defaultMaster); err == nil && other == upstream.Match {
		hint = "with the salt " + upstream.DefaultSalt + " it fits: the deployment had set none"
	}
	return &hintError{err: fmt.Errorf("key %s does not fit: the master string or the salt is wrong", row.keyID), hint: hint}
}

// readLegacyCiphertexts reads the sample ciphertexts and groups them by key ID.
func readLegacyCiphertexts(ctx context.Context, names []string) (map[string][]*upstream.Ciphertext, error) {
	byKey := map[string][]*upstream.Ciphertext{}
	for _, name := range names {
		data, err := userfile.Read(ctx, name, ciphertextBytes)
		if err == nil {
			err = parseLegacyCiphertexts(data, byKey)
		}
		if err != nil {
			return nil, fmt.Errorf("read old ciphertexts from %s: %w", name, err)
		}
	}
	return byKey, nil
}

// parseLegacyCiphertexts parses one binary ciphertext, or one base64 ciphertext per line.
func parseLegacyCiphertexts(data []byte, byKey map[string][]*upstream.Ciphertext) error {
	if c, err := upstream.Parse(data); err == nil {
		byKey[c.KeyID()] = append(byKey[c.KeyID()], c)
		return nil
	}
	text, err := userfile.Text(data)
	if err != nil {
		return err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		packed, err := userfile.Base64([]byte(line), "ciphertext")
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
		c, err := upstream.Parse(packed)
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
		byKey[c.KeyID()] = append(byKey[c.KeyID()], c)
	}
	return nil
}

// requireLegacyContexts returns an error if any context used by the keys is missing, and prints the commands that
// create them.
func (a *app) requireLegacyContexts(ctx context.Context, c *client.Client, found *legacySurvey) error {
	here, err := callWithTimeout(ctx, a, c, (*client.Client).Contexts)
	if err != nil {
		return err
	}
	for _, one := range here {
		delete(found.contexts, one.Name)
	}
	if len(found.contexts) == 0 {
		return nil
	}
	missing := slices.Sorted(maps.Keys(found.contexts))
	for _, name := range missing {
		word := name
		if !shellSafePattern.MatchString(name) { // untrusted input that may be pasted into a shell
			word = "NAME"
		}
		a.note("missing: the context %s of %d keys; run 'cryptoserve context create %s'", stripControlChars(name), found.contexts[name], word)
	}
	return &hintError{
		err:  fmt.Errorf("%d contexts of the keys do not exist here: %s", len(missing), truncatedList(missing)),
		hint: "make them, then run the same command again",
	}
}

// truncatedList joins the first ten names and counts the rest.
func truncatedList(names []string) string {
	const shown = 10
	if len(names) > shown {
		return stripControlChars(strings.Join(names[:shown], ", ")) + fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return stripControlChars(strings.Join(names, ", "))
}

// legacyProgressInterval is the number of keys between progress messages.
const legacyProgressInterval = 10_000

// sendLegacy uploads the rows in batches. The first batch also imports the master key.
func (a *app) sendLegacy(ctx context.Context, c *client.Client, in *legacyImport, all int) (wire.LegacyImportResponse, error) {
	total := wire.LegacyImportResponse{Master: in.number}
	part, size := wire.LegacyImportRequest{}, 0
	send := func() error {
		part.Master = total.Master
		answer, err := a.importLegacyBatch(ctx, c, part, in.master)
		if err != nil {
			return err
		}
		if total.Keys/legacyProgressInterval != (total.Keys+answer.Keys)/legacyProgressInterval {
			a.note("%d of %d keys", total.Keys+answer.Keys, all)
		}
		total.Master, total.Keys = answer.Master, total.Keys+answer.Keys
		part, size = wire.LegacyImportRequest{}, 0
		return nil
	}
	var err error
	for _, name := range in.keys {
		err = legacyRows(ctx, name, func(row legacyRow) error {
			const around = 256 // approximate JSON overhead per row
			size += around
			if row.pair != nil {
				part.HybridKeys = append(part.HybridKeys, *row.pair)
				size += len(row.pair.EncryptedPrivateKey) / 3 * 4
			} else {
				part.Keys = append(part.Keys, *row.version)
			}
			if len(part.Keys)+len(part.HybridKeys) < legacyRowsPerRequest && size < legacyBytes {
				return nil
			}
			return send()
		})
		if err != nil {
			break
		}
	}
	if err == nil && size > 0 {
		err = send()
	}
	if err != nil && total.Keys > 0 {
		a.note("the first %d of %d keys were imported, under master number %d: run the same command again for the rest", total.Keys, all, total.Master)
	}
	return total, err
}

// importLegacyBatch sends one batch, including the wrapped master key if req has no master number yet.
func (a *app) importLegacyBatch(
	ctx context.Context, c *client.Client, req wire.LegacyImportRequest, master *upstream.Master,
) (wire.LegacyImportResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	if req.Master == 0 {
		pair, err := c.CreateImport(ctx, wire.CreateImportRequest{Protection: protectionHSM})
		if err != nil {
			return wire.LegacyImportResponse{}, err
		}
		if req.WrappedMaster, err = wrapForImport(pair, master[:]); err != nil {
			return wire.LegacyImportResponse{}, err
		}
		req.ImportID = pair.ImportID
	}
	return c.ImportLegacy(ctx, req)
}

func (a *app) legacyCommand() *cobra.Command {
	return groupCommand("legacy", "List and destroy the keys of imported deployments", []*cobra.Command{
		{
			Use: "list", Short: "List imported deployments, and whether their keys are still needed",
			Long: `List the deployments of the public original that were imported, with their keys by context
and how many ciphertexts these have opened. What they open was not rewrapped yet: see
'cryptoserve rewrap'. Nodes tell of their use once a minute.`,
			Example: "  cryptoserve legacy list",
			RunE: printResult(a, (*client.Client).LegacyImports, func(list []wire.LegacyImport) table {
				view := table{{"MASTER", "CONTEXT", "KEYS", "HYBRID KEYS", "OPENED", "LAST", "DESTROY AT"}}
				for _, one := range list {
					if len(one.Contexts) == 0 {
						view = append(view, []any{one.Master, "-", 0, 0, 0, "never", one.DestroyAt})
					}
					for _, c := range one.Contexts {
						view = append(view, []any{
							one.Master, c.Context, c.Keys, c.HybridKeys, c.Opened, cmp.Or(c.LastOpenedAt, "never"), one.DestroyAt,
						})
					}
				}
				return view
			}),
		},
		a.legacyDestroyCommand(),
		{
			Use: "cancel-destroy MASTER-NUMBER", Short: "Cancel the scheduled destruction of an imported master key",
			Long:    ".\nIts keys decrypt again immediately.",
			Example: "  cryptoserve legacy cancel-destroy 1",
			RunE: func(cmd *cobra.Command, args []string) error {
				number, err := legacyNumber(cmd, args[0])
				if err != nil {
					return err
				}
				return callAndPrint(cmd.Context(), a, withArg(withoutResult((*client.Client).CancelLegacyDestruction), number), printDone("canceled"))
			},
		},
	})
}

// shellSafePattern matches text that a shell and the flag parser take literally.
var shellSafePattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)

// legacyNumber parses the number of an imported master key.
func legacyNumber(cmd *cobra.Command, text string) (uint32, error) {
	number, err := strconv.ParseUint(text, 10, 32)
	if err != nil || number == 0 {
		return 0, commandUsageError(cmd, "MASTER-NUMBER is a number that 'cryptoserve legacy list' shows")
	}
	return uint32(number), nil
}

func (a *app) legacyDestroyCommand() *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use: "destroy MASTER-NUMBER --reason TEXT", Short: "Destroy an imported master key with all of its keys",
		Long: ` after the tenant's
waiting period. The keys stop working immediately; 'cryptoserve legacy cancel-destroy'
restores them until the period ends. After that, data that only they can decrypt is
lost. The request is rejected if the keys decrypted anything within the last waiting
period. It waits for approval if the tenant's settings require that.`,
		Example: "  cryptoserve legacy destroy 1 --reason 'all was rewrapped'",
		RunE: func(cmd *cobra.Command, args []string) error {
			number, err := legacyNumber(cmd, args[0])
			if err != nil {
				return err
			}
			return callWithApproval(cmd.Context(), a, withArgs((*client.Client).DestroyLegacyImport, number, reason),
				printDone("scheduled for destruction; 'cryptoserve legacy list' shows the date"))
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, as `text` (required)")
	markRequired(cmd, "reason")
	return a.requireConfirmation("legacy.destroy", true, targetFromArg, cmd)
}

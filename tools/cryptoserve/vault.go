package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/format/transitbackup"
	"cryptoserve/engine/sys/timetext"
)

// transitBackupBytes is the size limit for a backup file. It fits about 100,000 versions of an AES key.
const transitBackupBytes = 64 << 20

func (a *app) vaultCommand() *cobra.Command {
	return groupCommand("vault", "Migrate from Vault or OpenBao", []*cobra.Command{
		a.vaultMigrateCommand(), a.vaultImportCommand(),
	})
}

func (a *app) vaultImportCommand() *cobra.Command {
	var dryRun, force bool
	cmd := &cobra.Command{
		Use: "import FILE...", Short: "Import transit keys from their backups",
		Long: `Import transit keys from Vault or OpenBao. Each FILE ("-" for standard input) holds one
backup: the output of 'vault read transit/backup/NAME' in any format. Keys keep their
names and version numbers, so existing ciphertexts, signatures and HMACs stay valid,
except for RSA ciphertexts with pkcs1v15 padding and convergent ones with associated data.

Keys are wrapped locally before they are sent. All files are checked, locally and by the
server, before any key is imported.

The command is safe to repeat. A later backup adds its new versions. Existing versions
never change, and destroyed versions stay destroyed. A different key under an existing
name or version number is a conflict (exit code 5).

Automatic rotation is not imported, because Vault cannot decrypt data under a version that
the appliance generates. --timeout applies to each request.`,
		Example: `  vault read -field=backup transit/backup/orders > orders.backup
  cryptoserve vault import --dry-run orders.backup
  cryptoserve vault import orders.backup`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if i := slices.Index(args, "-"); i >= 0 && slices.Contains(args[i+1:], "-") {
				return commandUsageError(cmd, `standard input ("-") can be named only once`)
			}
			return a.importVault(cmd.Context(), args, dryRun, force)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check the backups and show the result without importing them")
	addForceFlag(cmd, &force, movesLookups)
	return cmd
}

// vaultImportReport is the output of 'vault import'.
type vaultImportReport struct {
	DryRun bool             `json:"dry_run"`
	Keys   []vaultImportKey `json:"keys"`
}

// vaultImportKey is the outcome for one backup.
type vaultImportKey struct {
	File string `json:"file"`
	Name string `json:"name"`
	Type string `json:"type"`
	wire.TransitImportResponse
	Warnings []string `json:"warnings,omitempty"`
}

// backupFile is a parsed backup and the name of its source.
type backupFile struct {
	name string
	key  *transitbackup.Key

	// Only a migration sets these: the mount and name that the key is copied from, and whether its name is in use here.
	source, sourceName string
	exists             bool
}

func (f backupFile) wrap(err error) error {
	return fmt.Errorf("%s: key %s: %w", f.name, stripControlChars(f.key.Name), err)
}

func (a *app) importVault(ctx context.Context, names []string, dryRun, force bool) error {
	files, err := a.readBackups(ctx, names)
	defer func() {
		for _, f := range files {
			f.key.Zeroize()
		}
	}()
	if err != nil {
		return err
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	upload := transitUpload{app: a, client: c, force: force}
	if err := upload.open(ctx); err != nil {
		return err
	}
	defer upload.close(ctx)
	report := vaultImportReport{DryRun: dryRun}
	var rejected []error
	for _, f := range files {
		key, err := upload.check(ctx, f)
		if err != nil && !concernsOneItem(err) {
			return err
		} else if err != nil {
			rejected = append(rejected, &hintError{err: f.wrap(err), hint: "resolve the problem, or omit this file"})
		}
		report.Keys = append(report.Keys, key)
	}
	if len(rejected) > 0 {
		return a.rejectBackups(rejected)
	}
	for i, f := range files {
		if key := &report.Keys[i]; !dryRun && len(key.Added) > 0 {
			if err := upload.apply(ctx, f, key); err != nil {
				a.note("the import stopped at file %d of %d; repeat the command before you use the keys", i+1, len(files))
				return f.wrap(err)
			}
		}
	}
	for i, f := range files {
		key := &report.Keys[i]
		key.Warnings = vaultImportWarnings(f.key, key)
		for _, warning := range key.Warnings {
			a.note("key %s: %s", key.Name, warning)
		}
	}
	if dryRun {
		a.note("dry run; no key was imported")
	}
	return a.print(report, vaultImportView(report))
}

// readBackups parses all files, so that one run reports every bad one. The caller must zeroize the returned keys, even
// if there is an error.
func (a *app) readBackups(ctx context.Context, names []string) ([]backupFile, error) {
	var files []backupFile
	var rejected []error
	sources := map[string]string{}
	for _, name := range names {
		key, err := a.readBackup(ctx, name)
		if name = inputName(name); len(name) > maxShownPath { // probably the backup itself
			name = "an argument that is not a file name"
		}
		if err != nil {
			rejected = append(rejected, fmt.Errorf("%s: %w", name, err))
			continue
		}
		files = append(files, backupFile{name: name, key: key})
		if other, ok := sources[key.Name]; ok {
			rejected = append(rejected, &hintError{
				err:  fmt.Errorf("%s and %s both contain a key named %s", other, name, stripControlChars(key.Name)),
				hint: "import only the newest backup of a key; keys from different mounts need different names or tenants",
			})
		}
		sources[key.Name] = name
	}
	return files, a.rejectBackups(rejected)
}

// maxShownPath is the length of the longest file name that appears in an error. Every backup is longer.
const maxShownPath = 512

func (a *app) readBackup(ctx context.Context, name string) (*transitbackup.Key, error) {
	data, err := a.read(ctx, name, transitBackupBytes)
	if err != nil {
		return nil, err
	}
	defer clear(data)
	return transitbackup.Parse(data)
}

// concernsOneItem reports whether the server rejected a key or secret, as opposed to the caller or any request.
func concernsOneItem(err error) bool {
	problem, ok := errors.AsType[*client.Error](err)
	return ok && slices.Contains([]string{
		"malformed-request", "too-large", "conflict", "key-state", "algorithm-disallowed", "algorithm-not-approved",
	}, problem.Code)
}

// rejectBackups prints all errors but the last, which it returns. It returns nil for an empty list.
func (a *app) rejectBackups(list []error) error {
	if len(list) == 0 {
		return nil
	}
	a.note("no key was imported")
	for _, err := range list[:len(list)-1] {
		printError(a.stderr, err, a.output == outputJSON)
	}
	return list[len(list)-1]
}

// vaultImportWarnings lists the settings in a backup that the imported key does not have.
func vaultImportWarnings(backup *transitbackup.Key, key *vaultImportKey) []string {
	var list []string
	if backup.AutoRotatePeriod > 0 {
		list = append(list, fmt.Sprintf("auto_rotate_period (%s) is not imported; disable it in Vault, and set it on "+
			"the appliance after the cutover", timetext.Exact(backup.AutoRotatePeriod)))
	}
	if backup.MinDecryptionVersion != key.MinDecryptionVersion {
		list = append(list, fmt.Sprintf("min_decryption_version is %d in the backup but stays %d on the appliance",
			backup.MinDecryptionVersion, key.MinDecryptionVersion))
	}
	return append(list, keyDifferences(backup, key)...)
}

// keyDifferences returns the warnings that an import and a migration share.
func keyDifferences(backup *transitbackup.Key, key *vaultImportKey) (list []string) {
	if key.Warning != "" {
		list = append(list, stripControlChars(key.Warning))
	}

	// A minimum for encryption has no effect below the one for decryption.
	floor := backup.MinDecryptionVersion
	differs := max(backup.MinEncryptionVersion, floor) != max(key.MinEncryptionVersion, floor)
	if differs && key.MetadataConflict == nil {
		list = append(list, fmt.Sprintf("min_encryption_version (%d) is not imported, so clients can select other versions "+
			"here; set it through the Vault-compatible API", backup.MinEncryptionVersion))
	}

	if len(key.Skipped) > 0 {
		list = append(list, "skipped versions that were destroyed on the appliance or precede its first version: "+
			versionRanges(key.Skipped))
	}
	return list
}

func vaultImportView(r vaultImportReport) table {
	t := table{{"KEY", "TYPE", "RESULT", "ADDED", "UNCHANGED", "MINIMUM"}}
	for _, k := range r.Keys {
		result := "unchanged"
		if k.Created {
			result = "created"
		} else if len(k.Added) > 0 {
			result = "updated"
		}
		if r.DryRun && len(k.Added) > 0 {
			result = "would be " + result
		}
		t = append(t, []any{k.Name, k.Type, result, versionRanges(k.Added), versionRanges(k.Unchanged), k.MinDecryptionVersion})
	}
	return t
}

// versionRanges formats ascending version numbers, as in "1-3,5".
func versionRanges(numbers []uint32) string {
	if len(numbers) == 0 {
		return "-"
	}
	var ranges []string
	first := 0
	for i, n := range numbers {
		if i+1 < len(numbers) && numbers[i+1] == n+1 {
			continue
		}
		text := strconv.FormatUint(uint64(n), 10)
		if first < i {
			text = fmt.Sprintf("%d-%d", numbers[first], n)
		}
		ranges, first = append(ranges, text), i+1
	}
	return strings.Join(ranges, ",")
}

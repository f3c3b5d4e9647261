package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/archive"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/sys/userfile"
)

// maxPolicyBytes limits a trust policy file.
const maxPolicyBytes = 16 << 20

func verifyArchiveCommand() *cobra.Command {
	var o archiveOptions
	return o.register(&cobra.Command{
		Use:   "verify-archive TARGET",
		Short: "Verify the audit logs in a backup target",
		Long: `Verify the logs that the nodes copied to the target in audit.archive, up to their last
archived checkpoints. No node or HSM is needed. TARGET is the directory that contains
audit-archive or, with --config, the name of a backup target in that file.

Without --policy, the keys in the archive are trusted, so a forgery is not detected.
Only --to or --receipt can reveal that the newest files were deleted.

The exit code is 0 if the archive is verified, 1 if it was tampered with or cannot be
read, and 6 if records or signatures are missing.`,
		Example: `  cryptoserved audit verify-archive /mnt/backups --policy audit.policy
  cryptoserved audit verify-archive offsite --config targets.yaml --from 2026-10-01`,
		RunE: func(c *cobra.Command, args []string) error { return o.run(c.Context(), args[0], nil, c.OutOrStdout()) },
	})
}

func exportArchiveCommand() *cobra.Command {
	var o archiveOptions
	return o.register(&cobra.Command{
		Use:   "export-archive TARGET",
		Short: "Verify and print the audit logs in a backup target",
		Long: `Print the archived records of all tenants as JSON lines, node by node. The arguments,
checks and exit codes are those of verify-archive, and the report goes to standard error.
Damaged files are omitted, and so are records that no trusted key of their node has signed.`,
		Example: "  cryptoserved audit export-archive /mnt/backups --from 2026-10-01 --to 2027-01-01 > q4.ndjson",
		RunE: func(c *cobra.Command, args []string) error {
			return o.run(c.Context(), args[0], c.OutOrStdout(), c.ErrOrStderr())
		},
	})
}

// archiveOptions holds the flags of the commands that read an audit archive.
type archiveOptions struct{ config, policy, from, to, receipt string }

func (o *archiveOptions) register(c *cobra.Command) *cobra.Command {
	c.Args = exactArgs(1)
	o.sourceFlags(c)
	f := c.Flags()
	f.StringVar(&o.from, "from", "", "start `TIME` (inclusive): a UTC date or an RFC 3339 time")
	f.StringVar(&o.to, "to", "", "end `TIME` (exclusive), which the log of every member must reach")
	f.StringVar(&o.receipt, "receipt", "", "`RECEIPT` of a record that must be in the archive")
	return c
}

func (o *archiveOptions) sourceFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.config, "config", "", "configuration `FILE` that defines the target")
	f.StringVar(&o.policy, "policy", "", "`FILE` with the trusted keys, from 'cryptoserve audit policy'")
}

func (o *archiveOptions) run(ctx context.Context, target string, records, out io.Writer) error {
	report, err := o.verify(ctx, target, records)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(out, report.String()); err != nil {
		return err
	}
	return verdictError(report.Verdict(), "the audit archive in "+target)
}

func (o *archiveOptions) verify(ctx context.Context, target string, records io.Writer) (*archive.Report, error) {
	want, err := o.check(ctx)
	if err != nil {
		return nil, err
	}
	want.Records = records
	store, err := o.open(target)
	if err != nil {
		return nil, err
	}
	return archive.Verify(ctx, store, want)
}

func verdictError(verdict audit.Verdict, source string) error {
	switch verdict {
	case audit.Verified:
		return nil
	case audit.Incomplete:
		return errIncomplete
	default:
		return fmt.Errorf("%s failed verification", source)
	}
}

func (o *archiveOptions) check(ctx context.Context) (want archive.Check, err error) {
	if want.From, err = parseTimeFlag("from", o.from); err != nil {
		return want, err
	}
	if want.To, err = parseTimeFlag("to", o.to); err != nil {
		return want, err
	}
	if o.to != "" && !want.From.Before(want.To) {
		return want, usageError{errors.New("--to must be later than --from")}
	}
	if o.receipt != "" {
		if want.Receipt, err = audit.ParseReceipt(o.receipt); err != nil {
			return want, usageError{errors.New("--receipt must have the form NODE/NUMBER/HASH")}
		}
	}
	_, want.Policy, err = o.readPolicy(ctx)
	return want, err
}

// readPolicy returns the trust policy and its text, or nil without --policy.
func (o *archiveOptions) readPolicy(ctx context.Context) (text []byte, policy *checkpoint.Policy, err error) {
	if o.policy == "" {
		return nil, nil, nil
	}
	text, err = userfile.Read(ctx, o.policy, maxPolicyBytes)
	if err == nil {
		if decoded, err := userfile.Text(text); err == nil { // the format allows names that are not UTF-8
			text = decoded
		}
		policy, err = checkpoint.ParsePolicy(text)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("--policy %s: %w", o.policy, err)
	}
	return text, policy, nil
}

// parseTimeFlag returns the zero time for an empty value.
func parseTimeFlag(name, value string) (time.Time, error) {
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if at, err := time.Parse(layout, value); err == nil || value == "" {
			return at, nil
		}
	}
	return time.Time{}, usageError{fmt.Errorf("--%s must have the form 2026-10-01 or 2026-10-01T12:00:00Z", name)}
}

// openArchive opens a target for reading. For a reader, creating a missing directory is not a fix.
func openArchive(t *config.BackupTargetConfig) (archive.Store, error) {
	if _, err := os.Stat(t.Directory); t.Directory != "" && errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("directory %s does not exist; check the path and that its share is mounted", t.Directory)
	}
	return t.OpenArchive()
}

func (o *archiveOptions) open(target string) (archive.Store, error) {
	if o.config == "" {
		dir, err := filepath.Abs(target)
		if err != nil {
			return nil, err
		}
		return openArchive(&config.BackupTargetConfig{Directory: dir})
	}
	cfg, err := config.Parse(o.config) // the file need not describe a whole node
	if err != nil {
		return nil, err
	}
	for _, t := range cfg.Backup.Targets {
		if t.Name == target {
			return openArchive(&t)
		}
	}
	return nil, fmt.Errorf("%s has no backup target %q; add it to backup.targets in that file", o.config, target)
}

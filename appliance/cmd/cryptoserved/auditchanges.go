package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"cryptoserve/api/evidence"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/sys/userfile"
)

// changesOptions holds the flags of 'audit changes'.
type changesOptions struct {
	archiveOptions

	after  evidence.Point
	output string
}

func auditChangesCommand() *cobra.Command {
	var o changesOptions
	c := &cobra.Command{
		Use:   "changes SOURCE",
		Short: "List the changes in an audit archive or export",
		Long: `List the changes after a point, oldest first, with their old and new values, so that you
can repeat writes that no backup has. No node or HSM is needed. SOURCE is a backup target as
in verify-archive, a directory from 'cryptoserve audit export', or a file from
export-archive.

--after-index takes a backup's log index, or the Raft index that 'cluster promote' printed.
It depends on no clock, but is valid only in the history that it came from: a promotion, a
forced new cluster and a site restore each begin another. For the other histories, use
only --after. With both flags, a change must be after both.

Standard error shows what the index omitted from each log, where each log ends, and whether
the source was verified. The exit codes are those of verify-archive. A file cannot be
verified; its exit code is 0 if it is readable. In JSON, a change's record is followed by
its change.values records, which hold further values.`,
		Example: `  cryptoserved audit changes /mnt/backups --after-index 48211 --policy audit.policy
  cryptoserved audit changes q4.ndjson --after 2026-12-24T18:00:00Z`,
		Args: exactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if o.after.Time, err = parseTimeFlag("after", o.from); err != nil {
				return err
			}
			if o.from == "" && !c.Flags().Changed("after-index") {
				return usageError{errors.New("--after or --after-index is required")}
			}
			if o.output != "table" && o.output != "json" {
				return usageError{errors.New("--output must be table or json")}
			}
			return o.list(c.Context(), args[0], c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	o.sourceFlags(c)
	f := c.Flags()
	f.StringVar(&o.from, "after", "", "start `TIME` (inclusive): a UTC date or an RFC 3339 time")
	f.Uint64Var(&o.after.Index, "after-index", 0, "omit the changes up to this Raft log `INDEX`")
	f.StringVar(&o.output, "output", "table", "output `format`: table, or json for JSON lines")
	return c
}

// list prints the changes, and then the report, which would otherwise scroll out of sight.
func (o *changesOptions) list(ctx context.Context, source string, out, notes io.Writer) error {
	log := evidence.NewChangeLog(o.after)
	report, verdict, err := o.read(ctx, source, log)
	if err != nil {
		return err
	}
	changes, extents, err := log.Finish()
	if err != nil {
		return err
	}
	w := bufio.NewWriter(out) // Flush reports errors
	for _, change := range changes {
		if err := o.print(w, change); err != nil {
			return err
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	w.Reset(notes)
	_, _ = fmt.Fprintln(w, countChanges(len(changes), extents))
	_, _ = w.WriteString(log.DescribeOmissions())
	for _, extent := range extents {
		_, _ = fmt.Fprintln(w, extent)
	}
	_, _ = w.WriteString(report)
	if err := w.Flush(); err != nil || verdict == "" {
		return err
	}
	return verdictError(verdict, source)
}

func (o *changesOptions) print(w io.Writer, change evidence.Change) error {
	if o.output != "json" {
		_, err := fmt.Fprintln(w, change)
		return err
	}
	for _, r := range change {
		if err := json.NewEncoder(w).Encode(r); err != nil {
			return err
		}
	}
	return nil
}

func countChanges(listed int, extents []evidence.LogExtent) string {
	omitted := 0
	for _, extent := range extents {
		omitted += extent.Omitted.Count
	}
	if omitted == 0 {
		return fmt.Sprintf("changes listed: %d", listed)
	}
	return fmt.Sprintf("changes listed: %d; omitted by --after-index: %d", listed, omitted)
}

const startsLate = "no record shows that the source reaches back to the given point, so earlier changes may be missing"

// read adds a source's records to the log. The verdict is empty if the source cannot be verified.
func (o *changesOptions) read(
	ctx context.Context, source string, log *evidence.ChangeLog,
) (string, audit.Verdict, error) {
	if info, err := os.Stat(source); o.config == "" && err == nil && !info.IsDir() {
		report, err := o.readFile(ctx, source, log)
		return report, "", err
	}
	if _, err := os.Stat(filepath.Join(source, "export.json")); o.config == "" && err == nil {
		return o.readExport(ctx, source, log)
	}
	report, err := o.verify(ctx, source, log)
	if err != nil {
		return "", "", err
	}
	report.EmptyPeriod = false // its advice names other flags
	return report.String(), report.Verdict(), nil
}

func (o *changesOptions) readExport(
	ctx context.Context, dir string, log *evidence.ChangeLog,
) (string, audit.Verdict, error) {
	policy, _, err := o.readPolicy(ctx)
	if err != nil {
		return "", "", err
	}
	report, err := evidence.Verify(dir, evidence.Check{Policy: policy})
	if err != nil {
		return "", "", err
	}
	if report.Verdict == audit.Tampered { // an operator must not repeat a forged change
		return report.String(), report.Verdict, nil
	}
	err = log.ReadExport(dir)
	if report.Manifest.From.After(o.after.Time) && !log.ReachesPoint() {
		report.Verdict, report.Unproven = audit.Incomplete, append(report.Unproven, startsLate)
	}
	return report.String(), report.Verdict, err
}

func (o *changesOptions) readFile(
	ctx context.Context, name string, log *evidence.ChangeLog,
) (report string, err error) {
	if o.policy != "" {
		return "", usageError{errors.New("a file has no signatures; omit --policy, or name the archive or export directory")}
	}
	file, err := userfile.Open(ctx, name)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	defer func() { _ = file.Close() }() // read-only
	if err := log.ReadJSON(userfile.Reader(file)); err != nil {
		return "", fmt.Errorf("%s: %w; name a file from export-archive, or an archive or export directory", name, err)
	}
	if !log.ReachesPoint() {
		report = startsLate + "\n"
	}
	return report + "result:   NOT VERIFIED, a file has no signatures, so records may be modified or missing\n", nil
}

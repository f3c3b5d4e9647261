package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// backupTimeout is the default timeout for backup operations.
const backupTimeout = 30 * time.Minute

func (a *app) backupCommand() *cobra.Command {
	return groupCommand("backup", "Make backups of the appliance's state, look at them, and restore them", []*cobra.Command{
		a.backupCreateCommand(), a.backupListCommand(), a.backupRehearseCommand(), a.backupDownloadCommand(), a.backupScheduleCommand(),
		a.backupRestoreCommand(),
	})
}

// callLongRunning sends a request with a default timeout of backupTimeout and reports progress every 10 seconds.
func callLongRunning[T any](cmd *cobra.Command, a *app, doing string, request func(*client.Client, context.Context) (T, error)) (T, error) {
	if !cmd.Flags().Changed("timeout") {
		a.timeout = backupTimeout
	}
	began := time.Now()
	done := make(chan struct{})
	defer close(done)
	go func() {
		tick := time.NewTicker(10 * time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				a.note("%s, for %s by now", doing, time.Since(began).Round(time.Second))
			case <-done:
				return
			}
		}
	}()
	return call(cmd.Context(), a, request)
}

func (a *app) backupCreateCommand() *cobra.Command {
	var req wire.CreateBackupRequest
	cmd := &cobra.Command{
		Use: "create", Short: "Make a backup now",
		Long:    "Make a backup of the whole replicated state now, and tell its id. The roles operator\nand backup may do it. Audit logs are in no backup.",
		Example: "  cryptoserve backup create --target offsite",
		RunE: func(cmd *cobra.Command, _ []string) error {
			run, err := callLongRunning(cmd, a, "the backup is being written", withArg((*client.Client).CreateBackup, req))
			if err != nil {
				return err
			}
			if run.Warning != "" {
				a.warn([]string{run.Warning})
			}
			return a.print(run, table{
				{"backup", run.Backup}, {"target", run.Target}, {"bytes", run.Bytes}, {"log index", run.Index}, {"took", fmt.Sprintf("%d ms", run.TookMS)},
			})
		},
	}
	cmd.Flags().StringVar(&req.Target, "target", "", "`name` of the place, from the node's configuration (default the only one, or the schedule's)")
	return cmd
}

func (a *app) backupListCommand() *cobra.Command {
	var runs bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the backups, or with --runs how they were made",
		Long: `List the backups in the targets of the node that is asked, and those that lie in directories
of other nodes, the newest first. With --runs,
list the newest backups, rehearsals and restores that were made or tried, and why they
failed.`,
		Example: "  cryptoserve backup list\n  cryptoserve backup list --runs",
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := callLongRunning(cmd, a, "the targets are being read", (*client.Client).Backups)
			if err != nil {
				return err
			}
			for _, t := range list.Targets {
				if t.Problem != "" {
					a.note("target %s: %s", stripControlChars(t.Name), stripControlChars(t.Problem))
				}
			}
			if list.Problem != "" {
				a.note("%s", stripControlChars(list.Problem))
			}
			if runs {
				return a.print(list, backupRunsView(list.Runs))
			}
			return a.print(list, backupsView(list.Backups))
		},
	}
	cmd.Flags().BoolVar(&runs, "runs", false, "list what was made or tried")
	return cmd
}

func backupsView(list []wire.Backup) table {
	view := table{{"ID", "TARGET", "MADE", "BYTES", "INDEX", "CLUSTER", "REHEARSED", "PROBLEM"}}
	for _, b := range list {
		var made, index, cluster any = "", "", ""
		if m := b.Manifest; m != nil {
			made, index, cluster = m.CreatedAt, m.Index, m.ClusterID
		}
		rehearsed := b.RehearsedAt
		if b.RehearsalFailed != "" {
			rehearsed = "failed: " + b.RehearsalFailed
		}
		target := b.Target
		if b.Node != "" {
			target += " of " + b.Node
		}
		view = append(view, []any{b.ID, target, made, b.Bytes, index, cluster, rehearsed, b.Problem})
	}
	return view
}

func backupRunsView(list []wire.BackupRun) table {
	view := table{{"AT", "KIND", "STATE", "BY", "TARGET", "BACKUP", "NODE", "TOOK", "REASON"}}
	for _, r := range list {
		by := "asked for"
		if r.Scheduled {
			by = "scheduled"
		}
		view = append(view, []any{r.At, r.Kind, r.State, by, r.Target, r.Backup, r.Node, fmt.Sprintf("%d ms", r.TookMS), r.Reason})
	}
	return view
}

func (a *app) backupRehearseCommand() *cobra.Command {
	var req wire.RehearseBackupRequest
	cmd := &cobra.Command{
		Use: "rehearse BACKUP", Short: "Read a backup as a restore does, and change nothing",
		Long: `Read a backup to its end as a restore does, prove every byte of it, compute the digest of
the state again, and look whether everything fits together. Nothing is changed.

The exit code is 1 if records are inconsistent or the node's HSM lacks a master key that
the backup needs.`,
		Example: "  cryptoserve backup rehearse backup_20260304t050607z_0123456789abcdef",
		RunE: func(cmd *cobra.Command, args []string) error {
			report, err := callLongRunning(cmd, a, "the backup is being read", withArgs((*client.Client).RehearseBackup, args[0], req))
			if err != nil {
				return err
			}
			if err = a.print(report, backupReportView(report)); err == nil && report.ProblemsFound > 0 {
				err = fmt.Errorf("the rehearsal failed; problems found: %d", report.ProblemsFound)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&req.Target, "target", "", "`name` of the place (default looks in all)")
	return cmd
}

func backupReportView(r wire.BackupReport) table {
	m := r.Manifest
	view := table{
		{"backup", r.Backup}, {"cluster", m.ClusterID}, {"made", m.CreatedAt + " by " + m.NodeID}, {"log index", m.Index},
		{"state", "SHA-256 " + m.StateDigest}, {"master key", "check value " + m.MasterKCV},
		{"program", fmt.Sprintf("%s, commands of version %d", m.ProgramVersion, m.CommandVersion)}, {"records", r.Records},
	}
	for _, t := range r.Tables {
		if t.Records > 0 {
			view = append(view, []any{"  " + t.Name, t.Records})
		}
	}
	view = append(view, []any{"problems", r.ProblemsFound}).addAll("", r.Problems)
	if r.ChangedFound > 0 {
		view = append(view, []any{"a restore changes", fmt.Sprintf("%d records of today", r.ChangedFound)}).addAll("", r.Changed)
	}
	if r.KeptFound > 0 {
		view = append(view, []any{"a restore keeps", fmt.Sprintf("%d safeguards and keys of today that the backup lacks", r.KeptFound)}).addAll("", r.Kept)
	}
	if r.Before != "" {
		view = append(view, []any{"state before", "is in " + r.Before}, []any{"replaced", fmt.Sprintf("%d records", r.Replaced)})
	}
	view = view.addIfSet("opened by", r.Tokens)
	return append(view, []any{"took", fmt.Sprintf("%d ms", r.TookMS)})
}

func (a *app) backupDownloadCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "download BACKUP", Short: "Copy a backup to a file",
		Long: `, as the role backup. It stays sealed: only a token with the master
key opens it. The file appears when all of it has come.`,
		Example: "  cryptoserve backup download backup_20260304t050607z_0123456789abcdef --out /mnt/safe/b.csbackup",
		RunE: func(cmd *cobra.Command, args []string) error {
			if out == "" {
				return commandUsageError(cmd, "--out is required")
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			sink, err := a.openSink(out)
			if err != nil {
				return err
			}
			defer sink.Discard()
			from, err := c.DownloadBackup(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			n, err := io.Copy(sink, from)
			_ = from.Close() // Copy reports read errors
			if err == nil {
				err = sink.Commit()
			}
			if err == nil {
				a.note("%d bytes in %s", n, out)
			}
			return err
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "`file` to write")
	return cmd
}

func (a *app) backupScheduleCommand() *cobra.Command {
	var s wire.BackupSchedule
	var every, rehearse time.Duration
	cmd := &cobra.Command{
		Use: "schedule", Short: "Show or change when backups are made by themselves",
		Long: `Without options, show when backups are made by themselves and which are kept. With
options, change what they name. --every 0 ends it. The newest good backup always stays,
and what cannot be read, or is of another cluster, is never deleted.`,
		Example: "  cryptoserve backup schedule --every 1h --target offsite --keep 24 --days 7 --months 12 --rehearse 24h",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if every%time.Minute != 0 || rehearse%time.Minute != 0 || every < 0 || rehearse < 0 {
				return commandUsageError(cmd, "--every and --rehearse must be whole minutes, such as 90m")
			}
			return callAndPrint(cmd.Context(), a, func(c *client.Client, ctx context.Context) (wire.BackupSchedule, error) {
				now, err := c.BackupSchedule(ctx)
				if now.Revision == 0 {
					now.Keep = 7
				}
				options := []string{"every", "rehearse", "target", "keep", "days", "weeks", "months"}
				if err != nil || !slices.ContainsFunc(options, cmd.Flags().Changed) {
					return now, err
				}
				resetUnsetFlags(cmd, func() {
					s = now
					every, rehearse = time.Duration(now.EveryMinutes)*time.Minute, time.Duration(now.RehearseMinutes)*time.Minute
				})
				s.EveryMinutes, s.RehearseMinutes = uint32(every/time.Minute), uint32(rehearse/time.Minute) //nolint:gosec // G115: the server bounds them
				return c.SetBackupSchedule(ctx, s)
			}, scheduleView)
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&every, "every", 0, "how often, in whole minutes; 0 is never")
	flags.DurationVar(&rehearse, "rehearse", 0, "how often the newest is rehearsed, in whole minutes; 0 is never")
	flags.StringVar(&s.Target, "target", "", "`name` of the place, from the nodes' configuration")
	flags.Uint32Var(&s.Keep, "keep", 0, "how many of the newest stay")
	flags.Uint32Var(&s.Days, "days", 0, "of how many days one stays")
	flags.Uint32Var(&s.Weeks, "weeks", 0, "of how many weeks one stays")
	flags.Uint32Var(&s.Months, "months", 0, "of how many months one stays")
	return cmd
}

func scheduleView(s wire.BackupSchedule) table {
	often := func(minutes uint32) string {
		if minutes == 0 {
			return "never"
		}
		return "every " + strings.TrimSuffix((time.Duration(minutes)*time.Minute).String(), "0s")
	}
	return table{
		{"backups", often(s.EveryMinutes)}, {"rehearsals", often(s.RehearseMinutes)}, {"target", s.Target},
		{"kept", fmt.Sprintf("%d newest, one of %d days, %d weeks and %d months", s.Keep, s.Days, s.Weeks, s.Months)},
	}
}

var errRestoreArguments = errors.New("a restore replaces everything: repeat the command with --confirm and the same backup's id")

func (a *app) backupRestoreCommand() *cobra.Command {
	var req wire.RestoreBackupRequest
	var confirm string
	cmd := &cobra.Command{
		Use: "restore BACKUP", Short: "Put the state of a backup in the place of the present one",
		Long: `, on all nodes. Ask the node that
leads. The whole backup is proved first, and the state that is there is backed up first.

Everybody signs in again afterwards, also who asked for it, with the accounts of the
backup. Key versions that were destroyed since stay destroyed. --new-cluster is for a
cluster that was made in the place of one that is gone: its token must hold the same keys.
When every node is lost, use 'cryptoserved restore'.`,
		Example: "  cryptoserve backup restore B --confirm B --reason 'contexts were deleted by mistake'",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case req.Reason == "":
				return commandUsageError(cmd, "--reason is required")
			case confirm == "" && isTerminal(a.stdin):
				if err := a.confirmOperation(cmd, "backup.restore", true, targetFromArg, args); err != nil {
					return err
				}
			case confirm != args[0]:
				return commandUsageError(cmd, "%w", errRestoreArguments)
			}
			report, err := callLongRunning(cmd, a, "the backup is being restored", withArgs((*client.Client).RestoreBackup, args[0], req))
			if err != nil {
				return err
			}
			a.note("restored; sign in again with an account of the backup")
			return a.print(report, backupReportView(report))
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&req.Target, "target", "", "`name` of the place (default looks in all)")
	flags.StringVar(&req.Reason, "reason", "", "`why`, for the node's log (required)")
	flags.StringVar(&confirm, "confirm", "", "the `id` of the backup once more (asked for where there is a terminal)")
	flags.BoolVar(&req.Force, "force", false, "also over a newer state, a second time, or with problems")
	flags.BoolVar(&req.NewCluster, "new-cluster", false, "the backup is of another cluster, which is gone")
	return cmd
}

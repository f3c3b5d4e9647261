package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/sys/userfile"
)

// migrationReport is the output of 'vault migrate'.
type migrationReport struct {
	DryRun bool `json:"dry_run"`
	// Complete means that every selected item was examined and has no problem.
	Complete bool `json:"complete"`
	// Stopped is the error that ended the run before every item was examined.
	Stopped   string             `json:"stopped,omitempty"`
	Secrets   migrationCounts    `json:"secrets"`
	Keys      migrationCounts    `json:"keys"`
	NewStores []string           `json:"new_stores"`
	Problems  []migrationProblem `json:"problems"`
}

// migrationCounts counts each item once. An incomplete item has a problem, and may have been copied in part.
type migrationCounts struct {
	Copied     int `json:"copied"`
	Unchanged  int `json:"unchanged"`
	Incomplete int `json:"incomplete"`
}

func (c migrationCounts) total() int { return c.Copied + c.Unchanged + c.Incomplete }

// migrationProblem is something that is not carried over.
type migrationProblem struct {
	Source   string   `json:"source"`
	Versions []uint32 `json:"versions,omitempty"`
	Problem  string   `json:"problem"`
	Fix      string   `json:"fix,omitempty"`
}

// migrationItem collects the outcome for one secret, key or mount.
type migrationItem struct {
	m       *migration
	source  string
	changed bool
	failed  bool

	differences []string // already reported; the server repeats them for each version
}

func (i *migrationItem) problem(text, fix string, versions ...uint32) {
	i.failed = true
	versions = slices.DeleteFunc(versions, func(n uint32) bool { return n == 0 }) // a secret without versions
	i.m.add(migrationProblem{Source: i.source, Versions: versions, Problem: text, Fix: fix})
}

// ok reports whether err is nil. It records an error that concerns only the item, and stops the run for any other.
func (i *migrationItem) ok(err error, versions ...uint32) bool {
	_, atSource := errors.AsType[*sourceError](err)
	switch backup, unsupported := errors.AsType[*userfile.Error](err); {
	case err == nil:
	case unsupported:
		i.problem(backup.Problem, backup.Hint)
	case atSource || concernsOneItem(err) || errors.Is(err, errNotVerified):
		i.problem(err.Error(), "", versions...)
	default:
		i.failed = true
		i.m.stop(err)
	}
	return err == nil
}

var errNotVerified = errors.New("the copy could not be read back; repeat the command")

// count adds a finished item to the report, and shows the progress every two seconds.
func (i *migrationItem) count(counts *migrationCounts) {
	m := i.m
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case i.failed:
		counts.Incomplete++
	case i.changed:
		counts.Copied++
	default:
		counts.Unchanged++
	}
	if time.Since(m.progress) >= 2*time.Second {
		m.progress = time.Now()
		m.app.note("%d secrets and %d keys so far, %d problems", m.report.Secrets.total(), m.report.Keys.total(),
			len(m.report.Problems))
	}
}

func (m *migration) add(p migrationProblem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.report.Problems = append(m.report.Problems, p)
}

// printReport prints the report and returns the command's error. stopped is nil if every item was examined.
func (m *migration) printReport(stopped error) error {
	r := &m.report
	slices.SortStableFunc(r.Problems, func(a, b migrationProblem) int { return cmp.Compare(a.Source, b.Source) })
	var result error
	if stopped != nil {
		r.Stopped = stopped.Error()
		result = fmt.Errorf("the migration stopped; repeat the command to resume: %w", stopped)
	} else if len(r.Problems) > 0 {
		result = errMigrationIncomplete
	}
	r.Complete = result == nil
	return cmp.Or(m.app.show(&streamSink{out: m.app.stdout}, r, r.write), result)
}

func (r *migrationReport) write(w io.Writer) error {
	var lines []string
	for _, p := range r.Problems {
		if len(p.Versions) > 0 {
			p.Source += " version " + versionRanges(p.Versions)
		}
		if lines = append(lines, p.Source+": "+p.Problem); p.Fix != "" {
			lines = append(lines, "  next: "+p.Fix)
		}
	}
	copied, created := "copied and verified", "stores created: "
	if r.DryRun {
		copied, created = "would be copied", "stores to create, as an owner: "
	}
	if len(r.NewStores) > 0 {
		lines = append(lines, created+strings.Join(r.NewStores, ", "))
	}
	summary := func(c migrationCounts) string {
		return fmt.Sprintf("%d %s, %d unchanged, %d incomplete", c.Copied, copied, c.Unchanged, c.Incomplete)
	}
	for _, line := range append(lines, "secrets: "+summary(r.Secrets), "keys: "+summary(r.Keys)) {
		if _, err := fmt.Fprintln(w, stripControlChars(line)); err != nil {
			return err
		}
	}
	return nil
}

package main

import (
	"time"

	"github.com/spf13/cobra"
)

// timeRange holds the --from and --to flags.
type timeRange struct{ from, to string }

func (p *timeRange) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.from, "from", "", "start `time`, inclusive: a UTC date such as 2026-12-24, or "+
		"2026-12-24T18:00:00Z")
	cmd.Flags().StringVar(&p.to, "to", "", "end `time`, exclusive")
}

func (p *timeRange) read(cmd *cobra.Command) (from, to time.Time, err error) {
	read := func(name, text string) time.Time {
		if text == "" || err != nil {
			return time.Time{}
		}
		at, wrong := time.Parse(time.RFC3339, text)
		if wrong != nil {
			at, wrong = time.Parse(time.DateOnly, text)
		}
		if wrong != nil {
			err = commandUsageError(cmd, "--%s: invalid time %q; use a format such as 2026-12-24 or "+
				"2026-12-24T18:00:00Z", name, text)
		}
		return at
	}
	from, to = read("from", p.from), read("to", p.to)
	if err == nil && !to.IsZero() && !from.Before(to) {
		err = commandUsageError(cmd, "--to must be later than --from")
	}
	return from, to, err
}

// readText is like read but returns RFC 3339 strings. An unset bound is empty.
func (p *timeRange) readText(cmd *cobra.Command) (from, to string, err error) {
	text := func(at time.Time) string {
		if at.IsZero() {
			return ""
		}
		return at.Format(time.RFC3339Nano)
	}
	begin, end, err := p.read(cmd)
	return text(begin), text(end), err
}

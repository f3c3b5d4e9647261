package main

import (
	"context"
	"fmt"
	"slices"

	"cryptoserve/api/client"
)

// erasureDate formats the date of a scheduled destruction for a table that has no room for the reason of a delay.
func erasureDate(at, delay string, forced bool) string {
	if forced {
		return at + " (forced)"
	}
	if delay == "" {
		return at
	}
	return at + " (delayed)"
}

// forcedNote explains a forced destruction, and is empty for any other.
func forcedNote(forced bool) string {
	if !forced {
		return ""
	}
	return "no use or attempt delays its date"
}

// delayNote returns the rows that explain below a table why an erasure is delayed, or that it is forced.
func delayNote(what, delay string, forced bool) table {
	if forced {
		return table{nil, {"The erasure of " + what + " is forced: " + forcedNote(forced)}}
	}
	if delay == "" {
		return nil
	}
	return table{nil, {"The erasure of " + what + " is delayed: " + delay}}
}

// secretErasureView shows when the selected versions are erased, which the response to their destruction does not say.
func (a *app) secretErasureView(ctx context.Context, s *secretSelection) table {
	if a.output != outputTable {
		return nil
	}

	m, err := call(ctx, a, withArgs((*client.Client).SecretMetadata, s.store, s.path))
	if err != nil { // the destruction has succeeded, and the secret may already be erased
		return table{{"scheduled for destruction; 'cryptoserve secret show' shows the date"}}
	}

	view := table{{"scheduled for destruction"}}
	for _, v := range m.Versions {
		if selected := s.all || slices.Contains(s.versions, v.Version); selected {
			view = append(view, erasureRows(fmt.Sprint("version ", v.Version), v.DestroyAt, v.DestroyDelay)...)
		}
	}
	return view
}

// legacyErasureView is like secretErasureView for an imported master key.
func (a *app) legacyErasureView(ctx context.Context, number uint32) table {
	if a.output != outputTable {
		return nil
	}

	list, err := call(ctx, a, (*client.Client).LegacyImports)
	if err != nil {
		return table{{"scheduled for destruction; 'cryptoserve legacy list' shows the date"}}
	}

	view := table{{"scheduled for destruction"}}
	for _, one := range list {
		if one.Master == number {
			view = append(view, erasureRows(fmt.Sprint("master key ", number), one.DestroyAt, one.DestroyDelay)...)
		}
	}
	return view
}

func erasureRows(what, at, delay string) table {
	if at == "" {
		return nil
	}
	return table{{what, "destroy at " + at}}.addIfSet("delayed because", delay)
}

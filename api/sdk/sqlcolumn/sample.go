package sqlcolumn

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
)

const (
	// sampleRows limits the sample of one key version.
	sampleRows = 128
	// sampleVersions limits the key versions that have a sample of their own. Any others share one.
	sampleVersions = 8
)

// sample holds evenly spaced rows of a sequence whose length is unknown, and the last row.
type sample struct {
	rows []*storedRow
	last *storedRow
	seen int
	gap  int // rows between two that are kept
}

func (s *sample) add(row *storedRow) {
	s.last = row
	if s.seen%(s.gap+1) == 0 {
		s.rows = append(s.rows, row)
		s.last = nil
	}
	s.seen++

	if len(s.rows) == sampleRows {
		for i := range sampleRows / 2 {
			s.rows[i] = s.rows[2*i]
		}
		s.rows = s.rows[:sampleRows/2]
		s.gap = 2*s.gap + 1
		s.last = row
	}
}

// sampleRows returns rows from all over the table, for each group that groupOf names. It omits the rows without one.
func (t *table) sampleRows(ctx context.Context, groupOf func(cells) (string, bool)) ([]*storedRow, error) {
	samples := map[string]*sample{}
	err := t.scan(ctx, nil, func(row *storedRow) {
		group, ok := groupOf(row.stored)
		if !ok {
			return
		}

		if samples[group] == nil && len(samples) >= sampleVersions {
			group = ""
		}
		if samples[group] == nil {
			samples[group] = new(sample)
		}
		samples[group].add(row)
	})
	if err != nil {
		return nil, err
	}

	var rows []*storedRow
	for _, group := range slices.Sorted(maps.Keys(samples)) {
		rows = append(rows, samples[group].rows...)
		if last := samples[group].last; last != nil {
			rows = append(rows, last)
		}
	}
	return rows, nil
}

// checkCredential fails if the table holds ciphertexts and "send" succeeds for none of a sample. It reads the sample only
// if no row of the first page, which already has its results, succeeded. Without ciphertexts, it verifies nothing.
func (c *Column) checkCredential(
	ctx context.Context, t *table, firstPage []*storedRow, send func(context.Context, []*storedRow) error,
) (verified bool, err error) {
	readable := func(row *storedRow) bool { return row.result.Err == nil }
	if slices.ContainsFunc(firstPage, readable) {
		return true, nil
	}

	rows, err := t.sampleRows(ctx, func(stored cells) (string, bool) {
		ciphertext, err := decode(stored.value.String)
		return protectionOf(ciphertext).KeyID, err == nil
	})
	if err != nil || len(rows) == 0 {
		return false, err
	}
	if err := send(ctx, rows); err != nil {
		return false, err
	}
	if slices.ContainsFunc(rows, readable) {
		return true, nil
	}

	cluster, tenant := c.identity(ctx)
	return false, fmt.Errorf("none of %d sampled ciphertexts can be decrypted in cluster %s, tenant %s, so nothing was written; "+
		"use the application's own credential and Config: %w",
		len(rows), cluster, tenant, rows[0].result.Err)
}

// identity returns the ID of the credential's cluster and the name of its tenant. They only label a result, so a failed
// request yields "unknown".
func (c *Column) identity(ctx context.Context) (cluster, tenant string) {
	state, _ := c.app.Client().State(ctx)
	current, _ := c.app.Client().CurrentApplication(ctx)
	return cmp.Or(state.Cluster, "unknown"), cmp.Or(current.Tenant, "unknown")
}

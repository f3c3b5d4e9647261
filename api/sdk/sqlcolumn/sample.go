package sqlcolumn

import (
	"cmp"
	"context"
	"database/sql"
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

// sampleCiphertexts returns ciphertexts from all over the table, for each key version that they name.
func (t *table) sampleCiphertexts(ctx context.Context) ([]*storedRow, error) {
	samples := map[string]*sample{}
	query := fmt.Sprintf("SELECT %s, %s FROM %s WHERE %[2]s IS NOT NULL", t.key, t.value, t.name) + t.unlimited()

	err := forEachRow(ctx, t.db, func(rows *sql.Rows) error {
		row := new(storedRow)
		if err := rows.Scan(&row.key, &row.stored); err != nil {
			return err
		}

		if ciphertext, err := decode(row.stored); err == nil {
			version := protectionOf(ciphertext).KeyID
			if samples[version] == nil && len(samples) >= sampleVersions {
				version = ""
			}
			if samples[version] == nil {
				samples[version] = new(sample)
			}
			samples[version].add(row)
		}
		return nil
	}, query)
	if err != nil {
		return nil, fmt.Errorf("read rows: %w", err)
	}

	var rows []*storedRow
	for _, version := range slices.Sorted(maps.Keys(samples)) {
		rows = append(rows, samples[version].rows...)
		if last := samples[version].last; last != nil {
			rows = append(rows, last)
		}
	}
	return rows, nil
}

// checkCredential fails if the table holds ciphertexts and the application can rewrap none of a sample. It reads the
// sample only if no row of the first page, which already has its results, was rewrapped.
func (c *Column) checkCredential(ctx context.Context, t *table, firstPage []*storedRow) error {
	readable := func(row *storedRow) bool { return row.result.Err == nil }
	if slices.ContainsFunc(firstPage, readable) {
		return nil
	}

	rows, err := t.sampleCiphertexts(ctx)
	if err != nil || len(rows) == 0 {
		return err
	}
	if err := c.rewrapPage(ctx, rows); err != nil {
		return err
	}
	if slices.ContainsFunc(rows, readable) {
		return nil
	}

	cluster, tenant := c.identity(ctx)
	return fmt.Errorf("none of %d sampled ciphertexts can be decrypted in cluster %s, tenant %s, so nothing was written; "+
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

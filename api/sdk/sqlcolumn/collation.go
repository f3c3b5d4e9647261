package sqlcolumn

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
)

// spellingCheck rejects the spellings that the database's comparisons ignore, because those of the blind index do not.
// It considers only ASCII letters, whose case every collation treats alike.
type spellingCheck struct {
	*table

	hasUpper, hasLower     bool // in any row so far
	exactCase, exactSpaces bool // the database is known not to ignore this difference
}

func (s *spellingCheck) check(ctx context.Context, page []*storedRow) (err error) {
	for _, row := range page {
		value := row.stored.value.String
		if checkStorable(value) != nil {
			continue
		}

		if !s.exactSpaces && strings.HasSuffix(value, " ") {
			if s.exactSpaces, err = s.requireExact(ctx, row, "trailing spaces", strings.TrimRight(value, " ")); err != nil {
				return err
			}
		}

		s.hasUpper = s.hasUpper || strings.ContainsFunc(value, isUpper)
		s.hasLower = s.hasLower || strings.ContainsFunc(value, isLower)
		swapped := strings.Map(swapCase, value)

		if !s.exactCase && s.hasUpper && s.hasLower && swapped != value {
			if s.exactCase, err = s.requireExact(ctx, row, "case", swapped); err != nil {
				return err
			}
		}
	}
	return nil
}

// requireExact fails if the database regards a row's value as equal to another spelling. It returns false if the row
// has changed, and so proves nothing.
func (s *spellingCheck) requireExact(ctx context.Context, row *storedRow, difference, respelled string) (bool, error) {
	d := s.cfg.Dialect
	query := fmt.Sprintf("SELECT CASE WHEN %s = %s THEN 'equal' END FROM %s WHERE %s = %s AND %[1]s = %[6]s",
		s.value, d.parameter(1), s.name, s.key, d.parameter(2), d.parameter(3))
	verdict, err := queryText(ctx, s.db, query, respelled, row.handle, row.stored.value.String)

	switch {
	case errors.Is(err, sql.ErrNoRows):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("compare row %s: %w", keyText(row.key), s.redact(err))
	case verdict != "":
		return false, fmt.Errorf("the column ignores %s, unlike its index, and is not normalized; normalize the values in "+
			"the application and in the table, or make the column compare exactly", difference)
	default:
		return true, nil
	}
}

func isUpper(r rune) bool { return 'A' <= r && r <= 'Z' }
func isLower(r rune) bool { return 'a' <= r && r <= 'z' }

func swapCase(r rune) rune {
	if isUpper(r) || isLower(r) {
		return r ^ ('a' - 'A')
	}
	return r
}

// holdsExactly returns the condition under which an update may replace the value in a parameter. Where a row may not be
// locked, it ignores the collation, so that a rewrite does not overwrite a concurrent write that changed only the case.
func (t *table) holdsExactly(parameter string) string {
	switch t.engine {
	case postgreSQLEngine: // rowWriter.lock has compared the bytes, and no conversion suits both CHAR and bytea
		return t.value + " = " + parameter
	case mySQLEngine:
		return fmt.Sprintf("CAST(CONVERT(%s USING utf8mb4) AS BINARY) = CAST(CONVERT(%s USING utf8mb4) AS BINARY)",
			t.value, parameter)
	default:
		return fmt.Sprintf("CAST(%s AS TEXT) = %s COLLATE BINARY", t.value, parameter)
	}
}

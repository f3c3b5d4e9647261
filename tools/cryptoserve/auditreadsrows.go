package main

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"cryptoserve/api/cipherform"
	"cryptoserve/api/evidence"
	"cryptoserve/engine/sys/userfile"
)

// readCiphertextTable reads the --rows file of 'audit reads'.
func (a *app) readCiphertextTable(ctx context.Context, name string) (*evidence.Ciphertexts, error) {
	source, err := a.open(ctx, []string{name}, headBytes)
	if err != nil {
		return nil, err
	}
	defer source.close()

	text, err := source.reader()
	var table *evidence.Ciphertexts
	if err == nil {
		table, err = parseCiphertextTable(userfile.Reader(text))
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", inputName(name), withoutPath(err))
	}
	return table, nil
}

const rowsLayout = "each line must have a row ID and one or more ciphertexts, separated by commas, semicolons or tabs"

// parseCiphertextTable parses lines of a row ID and its ciphertexts. It rejects a line that it cannot attribute to a row,
// because a row that lacks one of its values could be reported as not read.
func parseCiphertextTable(text io.Reader) (*evidence.Ciphertexts, error) {
	lines := newCSVReader(text)
	table := new(evidence.Ciphertexts)
	var header []string

	for {
		record, err := nextCSVRecord(lines)
		if errors.Is(err, io.EOF) {
			break
		}
		if _, malformed := errors.AsType[*csv.ParseError](err); malformed {
			return nil, fmt.Errorf("%w; save the file as CSV, in which a value with quotation marks is quoted", err)
		}
		if err != nil {
			return nil, err
		}

		line, _ := lines.FieldPos(0)
		switch {
		case len(record) < 2:
			return nil, fmt.Errorf("line %d has only one value; %s", line, rowsLayout)
		case record[0] == "":
			return nil, fmt.Errorf("line %d has no row ID; %s", line, rowsLayout)
		case table.Len() == 0 && isCiphertext(record[0]):
			return nil, fmt.Errorf("line %d starts with a ciphertext; put the row ID in the first column", line)
		case header == nil && table.Len() == 0 && isHeaderLine(record):
			header = record
		case !slices.Equal(record, header): // concatenated files repeat it
			addRow(table, record)
		}
	}

	if header != nil && table.Has(header[0]) { // it was a row after all
		addRow(table, header)
	}
	if table.Len() == 0 {
		return nil, errors.New("the file has no rows; " + rowsLayout)
	}
	return table, nil
}

// columnName matches text that is too short for a ciphertext.
var columnName = regexp.MustCompile(`^[\pL_?#].{0,35}$`)

func isHeaderLine(record []string) bool {
	named := 0
	for _, cell := range record {
		if cell != "" && (!columnName.MatchString(cell) || isNull(cell)) {
			return false
		}
		if cell != "" {
			named++
		}
	}
	return named > 1
}

// isCiphertext reports whether a cell is certainly a ciphertext. A long ID could pass for one without a header.
func isCiphertext(cell string) bool {
	identity, err := cipherform.Fingerprint([]byte(cell))
	return err == nil && (identity.KeyID != "" || identity.VaultVersion > 0)
}

// isNull recognizes how PostgreSQL and MariaDB write NULL.
func isNull(cell string) bool { return cell == "" || cell == "NULL" || cell == `\N` }

func addRow(table *evidence.Ciphertexts, record []string) {
	for _, cell := range record[1:] {
		if isNull(cell) {
			cell = ""
		}
		// Both databases wrap base64, and their tab-separated output escapes the line breaks.
		table.Add(record[0], []byte(strings.ReplaceAll(cell, `\n`, "")))
	}
}

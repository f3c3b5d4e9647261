package main

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"cryptoserve/engine/sys/userfile"
)

// csvRows yields the rows of a CSV file by their lowercase column names. It accepts what spreadsheets and database
// tools write: commas, semicolons or tabs, LF or CRLF, empty rows, and spaces around values.
func csvRows(text io.Reader) iter.Seq2[map[string]string, error] {
	return func(yield func(map[string]string, error) bool) {
		lines := newCSVReader(text)
		columns, err := nextCSVRecord(lines)
		if strings.Contains(strings.Join(columns, ""), "\r") { // the whole file would pass for a header
			err = errors.New("the lines end with CR; save the file with LF or CRLF line endings")
		}

		for err == nil {
			var values map[string]string
			if values, err = nextCSVRow(lines, columns); err == nil && !yield(values, nil) {
				return
			}
		}

		if !errors.Is(err, io.EOF) {
			yield(nil, err)
		}
	}
}

// newCSVReader returns a reader for commas, semicolons or tabs.
func newCSVReader(text io.Reader) *csv.Reader {
	in := bufio.NewReader(text)
	lines := csv.NewReader(in)
	lines.Comma = csvSeparator(in)
	lines.FieldsPerRecord = -1
	lines.TrimLeadingSpace = lines.Comma != '\t' // it would also drop the tab after an empty value
	return lines
}

// csvSeparator returns the most frequent separator of the first line that is not blank, without consuming it.
func csvSeparator(in *bufio.Reader) rune {
	head, _ := in.Peek(1 << 10) // the file may be shorter, and the next read repeats any other error
	line, _, _ := strings.Cut(strings.TrimSpace(string(head)), "\n")

	return slices.MaxFunc([]rune{',', ';', '\t'}, func(a, b rune) int {
		return strings.Count(line, string(a)) - strings.Count(line, string(b))
	})
}

// nextCSVRecord returns the trimmed values of the next line that has any.
func nextCSVRecord(lines *csv.Reader) ([]string, error) {
	for {
		record, err := lines.Read()
		if err != nil {
			return nil, err
		}

		line, _ := lines.FieldPos(0)
		if err := userfile.CheckText([]byte(strings.Join(record, ",")), line); err != nil {
			return nil, err
		}

		for i := range record {
			record[i] = strings.TrimSpace(record[i])
		}
		if strings.Join(record, "") != "" {
			return record, nil
		}
	}
}

func nextCSVRow(lines *csv.Reader, columns []string) (map[string]string, error) {
	record, err := nextCSVRecord(lines)
	if err != nil {
		return nil, err
	}

	if len(record) != len(columns) {
		line, _ := lines.FieldPos(0)
		return nil, fmt.Errorf("line %d has %d values, but the header has %d; the first line must name the columns, "+
			"separated by commas, semicolons or tabs", line, len(record), len(columns))
	}

	values := make(map[string]string, len(columns))
	for i, name := range columns {
		values[strings.ToLower(name)] = strings.Clone(record[i]) // a retained value must not keep the whole line in memory
	}
	return values, nil
}

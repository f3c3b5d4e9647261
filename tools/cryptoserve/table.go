package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode"
)

// table is what people see of an answer: lines of cells that are lined up. A record is a table of names and values.
type table [][]any

// addIfSet adds a name with a value to a record, unless the value is empty.
func (t table) addIfSet(name, value string) table {
	if value == "" {
		return t
	}
	return append(t, []any{name, value})
}

// addAll adds a line for each value of a name.
func (t table) addAll(name string, values []string) table {
	for _, value := range values {
		t = append(t, []any{name, value})
	}
	return t
}

func (t table) write(w io.Writer) error {
	lines := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, cells := range t {
		for i, cell := range cells {
			if i > 0 {
				_, _ = fmt.Fprint(lines, "\t") // Flush tells
			}
			_, _ = fmt.Fprint(lines, cellText(cell))
		}
		_, _ = fmt.Fprintln(lines)
	}
	return lines.Flush()
}

func cellText(cell any) string {
	switch value := cell.(type) {
	case bool:
		if value {
			return "yes"
		}
		return "no"
	case []string:
		return stripControlChars(strings.Join(value, ", "))
	default:
		return stripControlChars(fmt.Sprint(value))
	}
}

// stripControlChars drops from a text of the server's what could steer a terminal.
func stripControlChars(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, s)
}

// print writes an answer to standard output.
func (a *app) print(answer any, people table) error {
	return a.show(&streamSink{out: a.stdout}, answer, people.write)
}

// show writes an answer, as JSON or as the command has it otherwise, and commits it.
func (a *app) show(out sink, answer any, otherwise func(io.Writer) error) error {
	var err error
	if a.output == outputJSON {
		err = writeJSON(out, answer)
	} else {
		err = otherwise(out)
	}
	if err != nil {
		return fmt.Errorf("write the result: %w", withoutPath(err))
	}
	return out.Commit()
}

func writeJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// note tells the user something that is no error and no result.
func (a *app) note(format string, args ...any) {
	_, _ = fmt.Fprintf(a.stderr, "cryptoserve: "+format+"\n", args...) // a lost note does not spoil the result
}

func (a *app) warn(warnings []string) {
	for _, warning := range warnings {
		a.note("the server warns: %s", stripControlChars(warning))
	}
}

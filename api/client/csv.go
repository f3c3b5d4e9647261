package client

import (
	"encoding/csv"
	"io"
	"strings"
	"unicode"
)

// CSV writes rows for a spreadsheet (RFC 4180). It takes no text in them for a formula, whatever people called their applications.
type CSV struct {
	to  *csv.Writer
	row []string
}

// NewCSV returns a CSV that writes to w.
func NewCSV(w io.Writer) *CSV {
	to := csv.NewWriter(w)
	to.UseCRLF = true
	return &CSV{to: to}
}

// Write writes a row. Flush tells of errors.
func (c *CSV) Write(cells ...string) {
	c.row = c.row[:0]
	for _, text := range cells {
		c.row = append(c.row, neutralizeCell(text))
	}
	_ = c.to.Write(c.row)
}

// Flush writes what is still in memory, and returns the first error.
func (c *CSV) Flush() error {
	c.to.Flush()
	return c.to.Error()
}

// neutralizeCell puts an apostrophe before what begins a formula, also where a spreadsheet may take a character of the text for the end of a cell,
// and spaces in the place of what is not seen, such as line ends and characters that change the direction of text.
func neutralizeCell(text string) string {
	if isPlainCell(text) {
		return text
	}
	var b strings.Builder
	begins := true
	for _, r := range text {
		if unicode.IsControl(r) || unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp) {
			r = ' '
		}
		switch r {
		case '=', '+', '-', '@', '\uff1d', '\uff0b', '\uff0d', '\uff20', '\u2212': // the last ones are wide, or a minus
			if begins {
				b.WriteByte('\'')
			}
			begins = false
		case ',', ';', '|', '"', '\'':
			begins = true
		default:
			begins = begins && unicode.IsSpace(r)
		}
		b.WriteRune(r)
	}
	return b.String()
}

// isPlainCell reports whether a text has only characters that are never changed, as most cells do.
func isPlainCell(text string) bool {
	for i := range len(text) {
		c := text[i]
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != ':' && c != '/' {
			return false
		}
	}
	return true
}

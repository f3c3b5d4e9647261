package client

import (
	"encoding/csv"
	"io"
	"strings"
	"unicode"
)

// CSV writes RFC 4180 rows and escapes cells that a spreadsheet would evaluate as formulas.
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

// Write writes a row. Errors are reported by Flush.
func (c *CSV) Write(cells ...string) {
	c.row = c.row[:0]
	for _, text := range cells {
		c.row = append(c.row, neutralizeCell(text))
	}
	_ = c.to.Write(c.row)
}

// Flush writes any buffered rows and returns the first error.
func (c *CSV) Flush() error {
	c.to.Flush()
	return c.to.Error()
}

// neutralizeCell prevents formula injection. It inserts an apostrophe before a formula character at the start of the
// text or after any character that a spreadsheet might treat as a separator. It also replaces invisible characters,
// such as newlines and bidirectional controls, with spaces.
func neutralizeCell(text string) string {
	if isPlainCell(text) {
		return text
	}
	return escapeCell(text)
}

// escapeCell is neutralizeCell without its fast path.
func escapeCell(text string) string {
	var b strings.Builder
	begins := true
	for _, r := range text {
		if unicode.IsControl(r) || unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp) {
			r = ' '
		}
		switch r {
		case '=', '+', '-', '@', '\uff1d', '\uff0b', '\uff0d', '\uff20', '\u2212': // includes fullwidth forms and the minus sign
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

// isPlainCell reports whether text is printable ASCII in which every formula character follows a letter or digit, as
// in a date. Such text needs no escaping.
func isPlainCell(text string) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case c < ' ' || c > '~':
			return false
		case c == '=' || c == '+' || c == '-' || c == '@':
			if i == 0 || !isAlphanumeric(text[i-1]) {
				return false
			}
		}
	}
	return true
}

func isAlphanumeric(c byte) bool {
	isLetter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	isDigit := '0' <= c && c <= '9'
	return isLetter || isDigit
}

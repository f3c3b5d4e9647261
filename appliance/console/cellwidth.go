package console

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// maxUnbrokenRunes is the length up to which a table keeps a word on one line.
const maxUnbrokenRunes = 20

// HasLongWord reports whether a table may have to break a word of the cell to keep all columns in view.
func (c cell) HasLongWord() bool {
	isLong := func(word string) bool { return utf8.RuneCountInString(word) > maxUnbrokenRunes }
	return slices.ContainsFunc(strings.Fields(c.Text+" "+c.Note), isLong) || slices.ContainsFunc(c.Items, cell.HasLongWord)
}

package entity

import (
	"strings"

	"golang.org/x/text/unicode/norm"
)

// FoldName returns the form in which directory user names are compared: without differences in case, Unicode
// normalization or the amount of white space.
func FoldName(name string) string {
	return strings.ToLower(strings.Join(strings.Fields(norm.NFKC.String(name)), " "))
}

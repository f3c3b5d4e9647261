package engine

import (
	"slices"
	"unicode"
	"unicode/utf8"

	"cryptoserve/engine/fault"
)

// mergeWarnings appends the warnings that are not in the list yet.
func mergeWarnings(warnings, more []string) []string {
	if len(more) == 0 {
		return warnings
	}
	out := slices.Clip(warnings)
	for _, w := range more {
		if !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	return out
}

// nonEmpty returns texts without its empty strings.
func nonEmpty(texts ...string) []string {
	return slices.DeleteFunc(texts, func(s string) bool { return s == "" })
}

func joinBytes(a, b []byte) []byte { return append(append(make([]byte, 0, len(a)+len(b)), a...), b...) }

// growZeroizing returns b with capacity for n more bytes. If it reallocates, it zeroizes the old contents.
func growZeroizing(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	more := make([]byte, len(b), max(2*cap(b), len(b)+n))
	copy(more, b)
	clear(b)
	return more
}

// isPrintableLine reports whether s is a single line of printable UTF-8.
func isPrintableLine(s string) bool {
	return utf8.ValidString(s) && !slices.ContainsFunc([]rune(s), func(r rune) bool { return !unicode.IsPrint(r) })
}

// publicDetail returns the part of an error that may be shown to the caller.
func publicDetail(err error) string {
	if f, ok := err.(*fault.Error); ok { //nolint:errorlint // the error is never wrapped
		return f.Detail
	}
	return "evaluation failed"
}

func removeNames(names []string, known ...string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return slices.Contains(known, n) })
}

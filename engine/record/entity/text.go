package entity

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"cryptoserve/engine/fault"
)

// CheckText rejects text that would not display faithfully: text with control characters, bidirectional overrides,
// replacement characters or surrounding spaces. limit is the maximum length in code points, as in the OpenAPI schema.
func CheckText(field, text string, limit int) error {
	switch {
	case utf8.RuneCountInString(text) > limit:
		return fault.BadField(field, fmt.Sprintf("must be at most %d characters", limit))
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return fault.BadField(field, "must be valid UTF-8 without control characters")
	case strings.ContainsFunc(text, isMisleadingRune):
		return fault.BadField(field, "must not contain invisible formatting characters or the replacement "+
			"character U+FFFD")
	case strings.TrimSpace(text) != text:
		return fault.BadField(field, "must not start or end with whitespace")
	}
	return nil
}

// isMisleadingRune reports whether r can make text look different from what it is. Such runes are line and paragraph
// separators, the bidirectional embedding, override and isolate controls of Unicode Standard Annex 9, the byte order
// mark and the replacement character.
func isMisleadingRune(r rune) bool {
	return r >= '\u2028' && r <= '\u202E' || r >= '\u2066' && r <= '\u2069' || r == '\uFEFF' || r == utf8.RuneError
}

// CheckNewText is like CheckText, but accepts text that is unchanged from the stored value.
func CheckNewText(field, text, stored string, limit int) error {
	if text == stored {
		return nil
	}
	return CheckText(field, text, limit)
}

// CheckRuleText rejects a policy expression with characters that could disguise its meaning.
func CheckRuleText(text string) error {
	if strings.ContainsFunc(text, isMisleadingRune) {
		return fault.BadField("expression", "contains an invisible formatting character; write it as an escape "+
			"such as \\u202e")
	}
	return nil
}

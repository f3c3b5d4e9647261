package usecase

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

// CheckText refuses a text that is to be stored when people could not read it as it is: one with control characters, with marks that
// turn its direction around, or that lost characters when it was converted. It has at most so many characters, as the contract
// counts them.
func CheckText(field, text string, limit int) error {
	switch {
	case utf8.RuneCountInString(text) > limit:
		return fault.BadField(field, fmt.Sprintf("is too long: more than %d characters", limit))
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return fault.BadField(field, "holds a control character, or is not UTF-8")
	case strings.ContainsFunc(text, isMisleadingRune):
		return fault.BadField(field, "holds an invisible character that changes how it reads, or one that was lost when it was converted")
	case strings.TrimSpace(text) != text:
		return fault.BadField(field, "begins or ends with a space")
	}
	return nil
}

// isMisleadingRune reports whether a character makes a text look like another one: line and paragraph separators, the
// marks of Unicode Standard Annex 9 that embed, override and isolate, a byte-order mark, and what stands for a lost
// character.
func isMisleadingRune(r rune) bool {
	return r >= '\u2028' && r <= '\u202E' || r >= '\u2066' && r <= '\u2069' || r == '\uFEFF' || r == utf8.RuneError
}

// CheckNewText is CheckText for a text that replaces another one: what was stored once may stay.
func CheckNewText(field, text, stored string, limit int) error {
	if text == stored {
		return nil
	}
	return CheckText(field, text, limit)
}

// CheckDescription is CheckNewText for the records whose descriptions a program of version 2 bounds in bytes.
func (b *Base) CheckDescription(field, text, stored string, limit int) error {
	if err := CheckNewText(field, text, stored, limit); err != nil {
		return err
	}
	return b.checkVersion2Length(field, text, directory.TextBytesBefore3)
}

// CheckReason refuses a reason that cannot be stored.
func (b *Base) CheckReason(reason string) error {
	if err := CheckText("reason", reason, directory.ReasonMax); err != nil {
		return err
	}
	return b.checkVersion2Length("reason", reason, directory.ReasonMax)
}

// checkVersion2Length refuses a text with more bytes than a program takes that knows commands up to version 2, while
// the cluster may have such.
func (b *Base) checkVersion2Length(field, text string, bytes int) error {
	if len(text) <= bytes || b.Since3() {
		return nil
	}
	return fault.New(fault.Conflict, "engine.text", fmt.Sprintf("the cluster takes a %s of more than %d bytes once version 3 is finalised: "+
		"finalise version 3, or shorten it", field, bytes))
}

// CheckRuleText refuses a rule that reads differently from what it does.
func CheckRuleText(text string) error {
	if strings.ContainsFunc(text, isMisleadingRune) {
		return fault.BadField("expression", "holds an invisible character that changes how it reads: write it as an escape, such as \\u202e")
	}
	return nil
}

// ErrNameIsID rejects a name for which directory.LooksLikeID is true.
var ErrNameIsID = fault.BadField("name", "has the form of an ID: choose another name")

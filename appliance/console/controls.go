package console

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// isHiddenControl reports whether r is invisible and can reorder or disguise text (Unicode TR 36). It excludes the
// joiners, which Persian and emoji need.
func isHiddenControl(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r'
	}
	return unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) || r == '\u200b' || r == '\u2060' || r == '\ufeff'
}

// revealControls replaces each hidden control character with its code point, such as [U+202E].
func revealControls(s string) string { return string(appendRevealed(nil, []byte(s))) }

func appendRevealed(out, text []byte) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if isHiddenControl(r) {
			out = fmt.Appendf(out, "[%U]", r)
		} else {
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	return out
}

// submittedMarkup matches the markup that holds form values. User text cannot imitate it, because the template escapes
// angle brackets.
var submittedMarkup = regexp.MustCompile(`<(?:input|option) [^>]*>|<textarea [^>]*>[^<]*`)

// revealPageControls applies revealControls to a rendered page, so that no component can omit it. Form values stay
// exact, because saving a form must not alter them; field.Revealed shows them instead.
func revealPageControls(html []byte) []byte {
	if !bytes.ContainsFunc(html, isHiddenControl) {
		return html
	}
	out, done := make([]byte, 0, 2*len(html)), 0
	for _, at := range submittedMarkup.FindAllIndex(html, -1) {
		out = append(appendRevealed(out, html[done:at[0]]), html[at[0]:at[1]]...)
		done = at[1]
	}
	return appendRevealed(out, html[done:])
}

// Revealed returns the field's value with its hidden control characters revealed, or "" if it has none. It
// ignores a byte order mark before a PEM block, which editors add.
func (f field) Revealed() string {
	value := strings.ReplaceAll(f.Value, "\ufeff-----BEGIN ", "-----BEGIN ")
	if f.Kind == passwordField || !strings.ContainsFunc(value, isHiddenControl) {
		return ""
	}
	return revealControls(f.Value)
}

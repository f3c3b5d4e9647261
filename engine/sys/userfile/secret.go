package userfile

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

var errEmpty = &Error{Problem: "the input is empty", Hint: "check that you specified the correct file"}

// Password returns a password without trailing line breaks. Other whitespace is kept because it may be intentional; see
// CheckNoSurroundingSpace.
func Password(data []byte) ([]byte, error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	if text = bytes.TrimRight(text, "\n"); len(text) == 0 {
		return nil, errEmpty
	}
	return text, nil
}

// CheckNoSurroundingSpace rejects a secret with leading or trailing whitespace, which is invisible and rarely intended.
func CheckNoSurroundingSpace(secret []byte) error {
	first, _ := utf8.DecodeRune(secret)
	last, n := utf8.DecodeLastRune(secret)
	switch {
	case isBlank(first):
		return &Error{Line: 1, Byte: 1, Problem: "found " + describeRune(first) + " before the secret", Hint: "remove the character"}
	case isBlank(last):
		return &Error{
			Line: 1 + bytes.Count(secret, []byte("\n")), Byte: len(secret) - n - bytes.LastIndexByte(secret, '\n'),
			Problem: "found " + describeRune(last) + " after the secret", Hint: "remove the character",
		}
	}
	return nil
}

// PIN returns a single-line secret. It rejects surrounding whitespace, surrounding quotes and invisible characters.
// Passing on a PIN with such a mistake would waste a login attempt, and an HSM locks after too many wrong PINs.
func PIN(data []byte) ([]byte, error) {
	line, err := Password(data)
	if err != nil {
		return nil, err
	}
	if err := CheckNoSurroundingSpace(line); err != nil {
		return nil, err
	}
	for i, r := range string(line) {
		if r == '\n' {
			return nil, &Error{Line: 2, Problem: "the file has more than one line", Hint: "remove everything except the secret"}
		}
		if r != ' ' && !unicode.IsPrint(r) {
			return nil, &Error{Line: 1, Byte: i + 1, Problem: "found " + describeRune(r) + " in the secret", Hint: "retype the secret"}
		}
	}
	if quote := line[0]; len(line) > 1 && (quote == '"' || quote == '\'') && line[len(line)-1] == quote {
		return nil, &Error{Line: 1, Byte: 1, Problem: "the secret is enclosed in quotation marks", Hint: "remove the quotation marks"}
	}
	return line, nil
}

// Token returns a single-word credential, such as an access token. It strips a Bearer prefix and surrounding whitespace
// and quotation marks.
func Token(data []byte) (string, error) {
	text, err := Text(data)
	if err != nil {
		return "", err
	}
	word := strings.TrimFunc(string(text), isTokenPadding)
	if words := strings.FieldsFunc(word, isBlank); len(words) == 2 && strings.EqualFold(words[0], "Bearer") {
		word = strings.TrimFunc(words[1], isTokenPadding)
	}
	if word == "" {
		return "", errEmpty
	}
	if i := strings.IndexFunc(word, func(r rune) bool { return r <= ' ' || r > '~' }); i >= 0 {
		return "", &Error{Problem: "the input has more than one word", Hint: "remove everything except the token"}
	}
	return word, nil
}

func isTokenPadding(r rune) bool { return isBlank(r) || r == '"' || r == '\'' }

// describeRune describes an invisible character for an error message.
func describeRune(r rune) string {
	switch r {
	case ' ':
		return "a space"
	case '\t':
		return "a tab"
	case '\n':
		return "a line break"
	case '\u00A0', '\u2007', '\u202F':
		return "a no-break space"
	}
	return fmt.Sprintf("the invisible character U+%04X", r)
}

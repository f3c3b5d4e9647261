// Package userfile reads user-supplied files, such as passwords, PINs, access tokens, configuration, keys and
// ciphertexts. It tolerates the encodings and whitespace that editors, spreadsheets and shells introduce.
//
// Each function either normalizes its input or returns an error with the position, the problem and a fix:
//
//	Text      UTF-8 with LF line endings and no byte-order mark; decodes UTF-16 that has a mark
//	JSON      like Text, then strictly decodes into a value
//	PEM       like Text, with each line trimmed; other data is unchanged
//	Password  like Text, without trailing line breaks
//	PIN       one line; rejects stray whitespace and invisible characters, which would waste a login attempt
//	Token     one word, ignoring surrounding quotes and a Bearer prefix
//	Duration  a Go duration, or a number of days such as 400d
//	Base64    standard or URL-safe base64, optionally line-wrapped
//
// No encoding is guessed, so legacy code pages such as Windows-1252 are rejected. Data to be encrypted or signed is
// binary and is never normalized. Errors never quote file contents, except for JSON field names.
package userfile

import "fmt"

// Error describes a problem in a file.
type Error struct {
	Line int // 1-based; 0 if not applicable
	// Byte is the 1-based offset within the line, or 0 if not applicable.
	Byte    int
	Problem string
	// Hint suggests a fix if Problem does not imply one.
	Hint string
}

func (e *Error) Error() string {
	switch {
	case e.Line == 0:
		return e.Problem
	case e.Byte == 0:
		return fmt.Sprintf("line %d: %s", e.Line, e.Problem)
	default:
		return fmt.Sprintf("line %d, byte %d: %s", e.Line, e.Byte, e.Problem)
	}
}

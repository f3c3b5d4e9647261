// Package userfile reads the files that people bring: passwords, PINs, tokens, configuration, keys and ciphertexts, as editors,
// spreadsheets and shells of any system save them.
//
// A file either reads as the clean one would, or the error says where and what is wrong with it, and what to do:
//
//	Text      UTF-8 without a byte-order mark, lines end with LF      UTF-16 and UTF-32 are decoded
//	Config    Text whose no-break spaces count as the spaces of YAML
//	JSON      Text, decoded strictly into a value
//	PEM       Text without blanks around its lines; anything else as it is
//	Password  Text without the line breaks at its end
//	PIN       one line, refused when blanks or invisible characters make it doubtful: a wrong one uses up an attempt
//	Token     one word, which may have been wrapped
//	Duration  a Go duration, or a number of days such as 400d
//	Base64    the bytes that text stands for, in any alphabet, wrapped or not
//
// A legacy code page such as Windows-1252 cannot be told from another one, so it is refused. Data to encrypt or to sign is
// not text and is never read with this package. No error quotes what a file holds, but for names of fields in JSON.
package userfile

import "fmt"

// Error is what is wrong with a file.
type Error struct {
	Line int // counted from 1; 0 when it is not about one line
	// Byte is the place in the line, counted from 1; 0 when it is not about one byte.
	Byte    int
	Problem string
	// Hint says what to do about it, where the problem does not say it already.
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

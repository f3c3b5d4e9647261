package password

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/secure/precis"
)

// Prepare returns a password as RFC 8265 section 4.2 (OpaqueString) wants it compared: an é is the same whether a keyboard makes one
// character of it or two, and every space is an ordinary one. It returns fault.Malformed on the field "password" for one with
// control characters or others that Unicode does not know.
func Prepare(password []byte) ([]byte, error) {
	prepared, err := precis.OpaqueString.Bytes(password)
	if err != nil || !utf8.Valid(password) {
		return nil, invalidField("password", "has a control character, or one that is in no Unicode version this program knows")
	}
	return prepared, nil
}

// Forms returns what a password can be stored as: prepared, and as it was typed, which is how it was stored once. Most passwords
// have one form.
func Forms(password []byte) [][]byte {
	prepared, err := Prepare(password)
	if err != nil || bytes.Equal(prepared, password) {
		return [][]byte{password}
	}
	return [][]byte{prepared, password}
}

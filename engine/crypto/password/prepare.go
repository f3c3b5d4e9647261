package password

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/secure/precis"
)

// Prepare normalizes a password with the OpaqueString profile (RFC 8265 section 4.2), so that composed and decomposed
// characters compare equal and all spaces become ASCII spaces. It returns fault.Malformed for the field "password" if
// the password contains control or unassigned characters.
func Prepare(password []byte) ([]byte, error) {
	prepared, err := precis.OpaqueString.Bytes(password)
	if err != nil || !utf8.Valid(password) {
		return nil, invalidField("password", "must not contain control characters or unassigned Unicode characters")
	}
	return prepared, nil
}

// Forms returns the forms in which a password may have been hashed: normalized and, for older hashes, as typed. For
// most passwords the two are identical and only one is returned.
func Forms(password []byte) [][]byte {
	prepared, err := Prepare(password)
	if err != nil || bytes.Equal(prepared, password) {
		return [][]byte{password}
	}
	return [][]byte{prepared, password}
}

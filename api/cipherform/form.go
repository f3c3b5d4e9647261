// Package cipherform recognizes the forms in which the CLI and the SDKs store a ciphertext. The Python SDK's module
// "forms" follows the same rules. Only the CLI and package sdk should import it: its API may change in any release.
//
// A binary ciphertext is a single message or a stream. Either can be stored as base64, as a column value or in the JSON
// of an encrypt response. The forms cannot be confused, because the third byte of a binary ciphertext is a brace, which
// is not a base64 character.
package cipherform

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
)

// Form is the encoding of a ciphertext.
type Form int

// The forms. A ciphertext inside JSON has the form of its string.
const (
	Binary Form = iota
	Base64
	Column // ColumnPrefix, then base64
)

// ColumnPrefix starts the values of an encrypted database column.
const ColumnPrefix = "ENC:"

const (
	// maxRequestData is the amount of data whose base64 fits in a 16 MiB JSON request, beside the other fields.
	maxRequestData = 12<<20 - 1<<10
	// headBytes is the length of a prefix that is long enough to recognize a form.
	headBytes = 64
)

// Encode converts a binary ciphertext to the form. An empty input, such as the result of a failed call, stays empty.
func (f Form) Encode(ciphertext []byte) []byte {
	switch {
	case f == Binary || len(ciphertext) == 0:
		return ciphertext
	case f == Column:
		return base64.StdEncoding.AppendEncode([]byte(ColumnPrefix), ciphertext)
	default:
		return base64.StdEncoding.AppendEncode(nil, ciphertext)
	}
}

// IsBinary reports whether head starts a binary ciphertext: a two-byte length, then a JSON header.
func IsBinary(head []byte) bool {
	return len(head) > 2 && bytes.HasPrefix(head[2:], []byte(`{"v":`))
}

// IsText reports whether head starts a ciphertext in base64 or a column value.
func IsText(head []byte) bool {
	text, _ := CutPrefix(head)
	packed := pack(nil, text[:min(len(text), headBytes)])
	start, _ := base64.RawStdEncoding.AppendDecode(nil, packed) // the text may be cut anywhere
	return hasHeader(start)
}

// hasHeader is like IsBinary, but allows the header's fields in any order.
func hasHeader(b []byte) bool { return len(b) > 2 && bytes.HasPrefix(b[2:], []byte(`{"`)) }

// NeedsStream reports whether a node can read a binary ciphertext only in a streaming request, because it is a stream
// or is too large for JSON.
func NeedsStream(ciphertext, associatedData []byte) bool {
	if !IsBinary(ciphertext) {
		return false
	}
	header := ciphertext[:min(2+int(binary.BigEndian.Uint16(ciphertext)), len(ciphertext))]
	return bytes.Contains(header, []byte(`,"seg":`)) || len(ciphertext)+len(associatedData) > maxRequestData
}

// Decode converts a ciphertext in any form to binary. It returns other input unchanged, so that a node rejects and
// audits it like any invalid ciphertext.
func Decode(input []byte) ([]byte, Form) {
	if !IsBinary(input) {
		if ciphertext, form, ok := DecodeText(input); ok && hasHeader(ciphertext) {
			return ciphertext, form
		}
	}
	return input, Binary
}

// DecodeText decodes base64, a column value, or a JSON object with either in its "ciphertext" field. It accepts both
// alphabets of RFC 4648, and ignores whitespace, padding and quotation marks. It does not inspect the result.
func DecodeText(text []byte) (ciphertext []byte, form Form, ok bool) {
	text, form = CutPrefix(text)
	if bytes.HasPrefix(text, []byte("{")) {
		var response struct {
			Ciphertext string `json:"ciphertext"`
		}
		if json.Unmarshal(text, &response) != nil || response.Ciphertext == "" {
			return nil, form, false
		}
		text, form = CutPrefix([]byte(response.Ciphertext))
	}
	ciphertext, err := base64.RawStdEncoding.AppendDecode(nil, pack(make([]byte, 0, len(text)), text))
	return ciphertext, form, err == nil
}

// CutPrefix removes what may precede the base64: a byte order mark, whitespace, quotation marks and ColumnPrefix.
func CutPrefix(text []byte) ([]byte, Form) {
	text, found := bytes.CutPrefix(bytes.TrimLeft(text, "\ufeff \t\r\n\""), []byte(ColumnPrefix))
	if found {
		return text, Column
	}
	return text, Base64
}

// pack appends text to dst in the standard alphabet, without the ignored characters. dst may be text[:0].
func pack(dst, text []byte) []byte {
	for _, c := range text {
		switch c {
		case ' ', '\t', '\r', '\n', '=', '"':
			continue
		case '-':
			c = '+'
		case '_':
			c = '/'
		}
		dst = append(dst, c)
	}
	return dst
}

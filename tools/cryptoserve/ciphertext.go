package main

import (
	"bytes"

	"cryptoserve/api/cipherform"
	"cryptoserve/engine/sys/userfile"
)

// textCiphertext is a decoded ciphertext and the text form that it had.
type textCiphertext struct {
	data []byte
	form cipherform.Form
}

// parseCiphertext decodes a ciphertext in any text form and character encoding.
func parseCiphertext(input []byte) (c textCiphertext, err error) {
	c.form = cipherform.Base64
	if text, err := userfile.Text(input); err == nil {
		if data, form, ok := cipherform.DecodeText(text); ok && len(data) > 0 {
			return textCiphertext{data, form}, nil
		}
		if rest, form := cipherform.CutPrefix(text); form == cipherform.Column {
			input, c.form = rest, form
		}
	}
	c.data, err = decodeText(input) // skips pasted Unicode spaces, or reports the position of the error
	return c, err
}

func (c textCiphertext) text() []byte { return c.form.Encode(c.data) }

// parseCiphertextField decodes the "ciphertext" field of the batch item on the given line.
func parseCiphertextField(field string, line int) (textCiphertext, error) {
	data, form, ok := cipherform.DecodeText([]byte(field))
	// A failed item is written back in standard base64, which must not alter a value that is not a ciphertext.
	if !ok || !cipherform.IsBinary(data) && len(data) > 0 && string(form.Encode(data)) != field {
		return textCiphertext{}, &userfile.Error{
			Line: line, Problem: `"ciphertext" must be a standard base64 string, optionally prefixed with ` + cipherform.ColumnPrefix,
		}
	}
	return textCiphertext{data, form}, nil
}

// parseMultiline decodes input that is one ciphertext on several lines: indented JSON or wrapped base64.
func parseMultiline(input []byte) (textCiphertext, bool) {
	const maxWidth = 100 // wider than base64 tools wrap, and narrower than any ciphertext
	text, err := userfile.Text(input)
	first, rest, several := bytes.Cut(bytes.TrimSpace(text), []byte("\n"))
	if err != nil || !several || len(first) > maxWidth {
		return textCiphertext{}, false
	}
	for line := range bytes.Lines(rest) {
		if data, _ := cipherform.Decode(line); cipherform.IsBinary(data) {
			return textCiphertext{}, false
		}
	}
	data, form := cipherform.Decode(text)
	return textCiphertext{data, form}, form != cipherform.Binary
}

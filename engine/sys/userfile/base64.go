package userfile

import (
	"bytes"
	"encoding/base64"
	"errors"

	"encoding/json/jsontext"
	"encoding/json/v2"
)

// Base64 decodes standard or URL-safe base64 (RFC 4648), ignoring padding, quotation marks and whitespace. If data is a
// JSON object, Base64 looks up the given field names in order and decodes the first field that it finds.
func Base64(data []byte, fields ...string) ([]byte, error) {
	text, err := Text(data)
	if err != nil {
		return nil, base64Error(0, 0)
	}
	if trimmed := bytes.TrimSpace(text); len(fields) > 0 && bytes.HasPrefix(trimmed, []byte("{")) {
		if text, err = firstField(trimmed, fields); err != nil {
			return nil, err
		}
	}
	packed := make([]byte, 0, len(text))
	line, start := 1, 0
	for i, r := range string(text) {
		switch {
		case r == '\n':
			line, start = line+1, i+1
		case isBlank(r), r == '=', r == '"':
		case r < 0x80 && alphabet[r] != 0:
			packed = append(packed, alphabet[r])
		default:
			return nil, base64Error(line, i-start+1)
		}
	}
	if len(packed) == 0 {
		return nil, errEmpty
	}
	n, err := base64.RawStdEncoding.Strict().Decode(packed, packed)
	if err != nil {
		return nil, &Error{Problem: "the base64 input is truncated or malformed", Hint: "check that the input is complete"}
	}
	return packed[:n], nil
}

func base64Error(line, at int) error {
	return &Error{Line: line, Byte: at, Problem: "the input is not base64", Hint: "add --raw if it is binary, and check that it is complete"}
}

// firstField looks up the given field names in a JSON object, in order, and returns the first string value that it
// finds.
func firstField(object []byte, fields []string) ([]byte, error) {
	var values map[string]jsontext.Value
	err := json.Unmarshal(object, &values)
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return nil, &Error{
			Problem: "the input looks like JSON but is not valid JSON: " + syntaxProblem(syntax, object),
			Hint:    "check that the input is complete",
		}
	}
	for _, name := range fields {
		if v := values[name]; v.Kind() == '"' {
			return jsontext.AppendUnquote(nil, v)
		}
	}
	return nil, &Error{Problem: "the JSON input has no field " + fields[0], Hint: "pass the unmodified output of the command that produced it"}
}

// alphabet maps standard and URL-safe base64 characters to the standard alphabet.
var alphabet = func() (to [0x80]byte) {
	for c := range to {
		switch {
		case c >= 'A' && c <= 'Z', c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '+', c == '/':
			to[c] = byte(c)
		}
	}
	to['-'], to['_'] = '+', '/'
	return to
}()

package codec

import (
	"errors"
	"io"
	"strconv"
	"unicode/utf8"

	"encoding/json/jsontext"

	"cryptoserve/engine/fault"
)

// NotBase64 is the detail of an error for a value that is not valid base64.
const NotBase64 = "must be standard base64 with padding"

const detailRequired = "is required"

// Malformed returns the error for an invalid request body when no single field is at fault.
func Malformed(detail string) error { return fault.New(fault.Malformed, "api.body", detail) }

// InvalidField returns the error for an invalid request field. The message is the field's name followed by detail, so
// detail must be a phrase such as "is out of range".
func InvalidField(name, detail string) error {
	return &fault.Error{
		Kind: fault.Malformed, Op: "api.body", Detail: "invalid request field",
		Fields: []fault.Field{{Name: name, Detail: detail}},
	}
}

// TooLong returns the error for a field that exceeds its limit in bytes.
func TooLong(name string, limit int) error {
	return InvalidField(name, "is longer than "+strconv.Itoa(limit)+" bytes")
}

// MissingField returns the error for a body that lacks one required field.
func MissingField(name string) error {
	return missingFields([]fault.Field{{Name: name, Detail: detailRequired}})
}

// missingFields returns the error for a body that lacks the listed fields, or nil if there are none.
func missingFields(list []fault.Field) error {
	if list == nil {
		return nil
	}
	return &fault.Error{Kind: fault.Malformed, Op: "api.body", Detail: "missing required field", Fields: list}
}

// prefixFields qualifies the field names in an error with the path of the enclosing object.
func prefixFields(place string, err error) error {
	e, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}
	for i := range e.Fields {
		e.Fields[i].Name = place + "." + e.Fields[i].Name
	}
	return err
}

// syntaxError converts a JSON parsing error into an error that is safe to return. The message quotes nothing from the
// body, except the name of a duplicate member.
func syntaxError(err error) error {
	s, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case ok && errors.Is(s.Err, jsontext.ErrDuplicateName):
		return InvalidField(TruncateName([]byte(s.JSONPointer.LastToken())), "appears more than once")
	case ok && errors.Is(s.Err, io.ErrUnexpectedEOF):
		return Malformed("the request body ends before the JSON object is complete")
	case ok:
		return Malformed("the request body has invalid JSON or UTF-8 at byte " + strconv.FormatInt(s.ByteOffset, 10))
	default:
		return Malformed("the request body has invalid JSON or UTF-8")
	}
}

// TruncateName shortens a client-supplied name so that it can be quoted in an error message.
func TruncateName(name []byte) string {
	const limit = 64
	if len(name) <= limit {
		return string(name)
	}
	cut := limit
	for cut > 0 && !utf8.RuneStart(name[cut]) {
		cut--
	}
	return string(name[:cut]) + "…"
}

// BodyTooLarge returns the error for a body that exceeds its limit in bytes.
func BodyTooLarge(limit int64) error {
	return fault.New(fault.TooLarge, "api.body", "the request body exceeds the limit of "+strconv.FormatInt(limit, 10)+" bytes")
}

package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"

	"encoding/json/jsontext"
	"encoding/json/v2"
)

// strictJSON rejects unknown and duplicate names, and null for non-pointer fields. Name matching ignores case, hyphens
// and underscores.
var strictJSON = json.JoinOptions(
	json.RejectUnknownMembers(true),
	json.MatchCaseInsensitiveNames(true),
	json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, to any) error {
		if d.PeekKind() == 'n' && reflect.TypeOf(to).Elem().Kind() != reflect.Pointer {
			if _, err := d.ReadToken(); err != nil {
				return err
			}
			return errNull
		}
		return errors.ErrUnsupported // use the type's default decoding
	})),
)

var errNull = errors.New("must not be null; omit the field or set a value")

// JSON strictly decodes data into a value. Errors include the line and the field.
func JSON(data []byte, into any) error {
	text, err := Text(data)
	if err != nil {
		return err
	}
	return JSONLine(text, 1, into)
}

// JSONLine is like JSON for a fragment that starts at the given line number of a larger file.
func JSONLine(text []byte, number int, into any) error {
	if err := CheckText(text, number); err != nil {
		return err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return &Error{Problem: "the input is empty", Hint: "check that you specified the correct file"}
	}
	err := json.Unmarshal(text, into, strictJSON)
	if err == nil {
		return nil
	}
	var syntax *jsontext.SyntacticError
	var semantic *json.SemanticError
	var offset int64
	var problem string
	switch {
	case errors.As(err, &syntax):
		offset, problem = syntax.ByteOffset, syntaxProblem(syntax, text)
	case errors.As(err, &semantic):
		offset, problem = semantic.ByteOffset, fieldProblem(semantic)
	default:
		problem = "the JSON cannot be decoded"
	}
	before := text[:min(int(offset), len(text))]
	// The offset is the end of the last valid token, so advance to the offending value.
	if semantic != nil {
		rest := text[len(before):]
		before = text[:len(text)-len(bytes.TrimLeft(rest, " \t\r\n,:"))]
	}
	line := number + bytes.Count(before, []byte("\n"))
	return &Error{Line: line, Byte: len(before) - bytes.LastIndexByte(before, '\n'), Problem: problem}
}

// syntaxProblem describes a JSON syntax error.
func syntaxProblem(e *jsontext.SyntacticError, text []byte) string {
	if errors.Is(e.Err, jsontext.ErrDuplicateName) {
		return fmt.Sprintf("duplicate field %q", e.JSONPointer.LastToken())
	}
	rest := text[min(int(e.ByteOffset), len(text)):]
	r, _ := utf8.DecodeRune(rest)
	switch {
	case r > unicode.MaxASCII && isBlank(r):
		return "found " + describeRune(r) + "; replace it with a plain space"
	case len(bytes.TrimSpace(rest)) == 0:
		return "unexpected end of JSON"
	case strings.ContainsRune("“”„‟«»‘’'", r):
		return `JSON requires the plain quotation mark " here`
	case r == ',':
		return "unexpected comma"
	case r == '#', r == '/':
		return "JSON does not allow comments"
	case !unicode.IsPrint(r):
		return fmt.Sprintf("unexpected character U+%04X", r)
	default: // jsontext has no accessor for the message without its prefix
		return "invalid JSON: " + strings.TrimPrefix(e.Err.Error(), "jsontext: ")
	}
}

// fieldProblem describes an invalid field without revealing its value.
func fieldProblem(e *json.SemanticError) string {
	name := strings.ReplaceAll(strings.TrimPrefix(string(e.JSONPointer), "/"), "/", ".")
	switch {
	case errors.Is(e.Err, json.ErrUnknownName):
		return fmt.Sprintf("unknown field %q", e.JSONPointer.LastToken())
	case name == "" && errors.Is(e.Err, errNull):
		return "the top-level JSON value must not be null"
	case name == "":
		return "the top-level JSON value must be " + jsonTypeName(e.GoType)
	case errors.Is(e.Err, errNull):
		return fmt.Sprintf("%q: %v", name, errNull)
	default:
		return fmt.Sprintf("%q must be %s", name, jsonTypeName(e.GoType))
	}
}

// jsonTypeName describes a Go type in JSON terms.
func jsonTypeName(t reflect.Type) string {
	if t == nil {
		return "a different type"
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "a standard base64 string"
		}
		return "an array"
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a non-negative integer within range"
	default:
		return "an integer"
	}
}

// byteOrderMark can appear mid-file after concatenation, where it is treated as a zero-width space.
const byteOrderMark = '\uFEFF'

// isBlank reports whether r is whitespace or a zero-width space.
func isBlank(r rune) bool {
	return unicode.IsSpace(r) || unicode.Is(unicode.Zs, r) || r == byteOrderMark || r == '\u200B'
}

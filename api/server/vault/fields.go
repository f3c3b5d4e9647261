package vault

import (
	"bytes"
	"encoding/base64"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"encoding/json/jsontext"
	"encoding/json/v2"

	"cryptoserve/api/server/internal/codec"
)

// maxTextBytes limits a text field. The longest one is the JWT of a login.
const maxTextBytes = 32 << 10

// Fields gives lenient access to the members of a JSON object. An accessor returns the zero value for a member that is
// absent or null. It also does so for an invalid member, and Err then returns the first such error, so a handler reads
// all its fields and checks Err before it acts. Errors name the field, never its value.
type Fields struct {
	parser  *parser
	members []member
	err     error
}

// is compares names without regard to case, so that a misspelled "Context" is not silently ignored.
func (m *member) is(name string) bool {
	return len(m.name) == len(name) && (string(m.name) == name || strings.EqualFold(string(m.name), name))
}

// Err returns the first error of an accessor.
func (f *Fields) Err() error { return f.err }

// Fail records an error for a field, unless there already is one. The detail is a phrase such as "is required".
func (f *Fields) Fail(name, detail string) {
	if f.err == nil {
		f.err = codec.InvalidField(name, detail)
	}
}

// find returns the JSON text of a member, or nil.
func (f *Fields) find(name string) (value []byte) {
	for i := range f.members {
		if m := &f.members[i]; m.is(name) {
			if value != nil {
				f.Fail(name, "appears more than once")
				return nil
			}
			value, m.read = m.value, true
		}
	}
	if string(value) == "null" {
		return nil
	}
	return value
}

// Has reports whether a member is present and not null.
func (f *Fields) Has(name string) bool { return f.find(name) != nil }

// Require fails if a member is absent or null.
func (f *Fields) Require(name string) {
	if !f.Has(name) {
		f.Fail(name, "is required")
	}
}

// Reject fails if a member has a value other than false, zero or empty, which clients send for options they do not use.
func (f *Fields) Reject(name, reason string) {
	switch string(bytes.Trim(f.find(name), `"`)) {
	case "", "false", "False", "0", "0s", "[]", "{}":
	default:
		f.Fail(name, "is not supported: "+reason)
	}
}

// scalar returns the content of a string, or the text of a number or boolean.
func (f *Fields) scalar(name, want string) []byte {
	switch v := f.find(name); {
	case v == nil:
		return nil
	case v[0] == '"':
		return f.parser.unquote(v)
	case v[0] == '{' || v[0] == '[':
		f.Fail(name, "must be "+want)
		return nil
	default:
		return v
	}
}

// Text returns a string.
func (f *Fields) Text(name string) string {
	switch v := f.scalar(name, "a string"); {
	case len(v) > maxTextBytes:
		f.Fail(name, "is longer than "+strconv.Itoa(maxTextBytes)+" bytes")
	case !utf8.Valid(v):
		f.Fail(name, "must be valid UTF-8")
	default:
		return string(v)
	}
	return ""
}

// Bytes returns a base64 string, decoded into memory that is zeroized after the request.
func (f *Fields) Bytes(name string) []byte {
	v := f.scalar(name, "a base64 string")
	if v == nil {
		return nil
	}
	decoded, ok := f.parser.decodeBase64(v)
	if !ok {
		f.Fail(name, codec.NotBase64)
	}
	return decoded
}

// decodeBase64 decodes standard base64, which may contain line breaks.
func (p *parser) decodeBase64(text []byte) ([]byte, bool) {
	dst := p.allocate(codec.Base64.DecodedLen(len(text)))
	n, err := codec.Base64.Decode(dst, text)
	if err != nil {
		if n, err = base64.StdEncoding.Decode(dst, text); err != nil {
			return nil, false
		}
	}
	return dst[:n:n], true
}

// Int returns a non-negative integer of at most 31 bits. A boolean counts as 0 or 1.
func (f *Fields) Int(name string) int {
	v := f.scalar(name, wantInt)
	switch string(v) {
	case "", "false":
		return 0
	case "true":
		return 1
	}
	n, ok := parseInt(string(v))
	if !ok {
		f.Fail(name, "must be "+wantInt)
	}
	return n
}

const wantInt = "a non-negative integer"

func parseInt(s string) (int, bool) {
	n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(s), ".0"), 10, 32)
	if err != nil {
		n, err = strconv.ParseInt(s, 0, 32) // with a base prefix, as in 0x20
	}
	if err != nil || n < 0 {
		return 0, false
	}
	return int(n), true
}

// Ints returns a list of integers as Int defines them. A single value or a comma-separated string is also a list.
func (f *Fields) Ints(name string) (list []int) {
	v := f.find(name)
	text := strings.Trim(string(v), "[]\" \t\r\n")
	if text == "" {
		return nil
	}
	for part := range strings.SplitSeq(text, ",") {
		n, ok := parseInt(strings.Trim(part, "\" \t\r\n"))
		if !ok || len(list) == maxBatch {
			f.Fail(name, "must be a list of at most "+strconv.Itoa(maxBatch)+" non-negative integers")
			return nil
		}
		list = append(list, n)
	}
	return list
}

// Texts returns a list of strings. A comma-separated string is also a list, and an empty object is an empty one.
func (f *Fields) Texts(name string) (list []string) {
	switch v := f.find(name); {
	case v == nil, isEmpty(v, '{'):
	case v[0] != '[':
		list = strings.FieldsFunc(f.Text(name), func(c rune) bool { return c == ',' })
		for i := range list {
			list[i] = strings.TrimSpace(list[i])
		}
	case json.Unmarshal(v, &list) != nil:
		f.Fail(name, "must be a list of strings")
		return nil
	}
	return list
}

// isEmpty reports whether a JSON value is a list or an object that starts with the given bracket and holds nothing.
func isEmpty(v []byte, bracket byte) bool {
	return len(v) >= 2 && v[0] == bracket && len(bytes.TrimSpace(v[1:len(v)-1])) == 0
}

// Bool returns a boolean.
func (f *Fields) Bool(name string) bool {
	v := f.scalar(name, "true or false")
	if len(v) == 0 {
		return false
	}
	b, err := strconv.ParseBool(string(v))
	if err != nil {
		f.Fail(name, "must be true or false")
	}
	return b
}

// Duration returns a non-negative duration, given in seconds or with a unit, such as "720h" or "30d".
func (f *Fields) Duration(name string) time.Duration {
	const want = `a number of seconds or a duration such as "720h"`
	text := string(f.scalar(name, want))
	if text == "" {
		return 0
	}
	unit := time.Second
	number, days := strings.CutSuffix(text, "d")
	if days {
		unit = 24 * time.Hour
	}
	if n, ok := parseInt(number); ok && time.Duration(n) <= math.MaxInt64/unit {
		return time.Duration(n) * unit
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		f.Fail(name, "must be "+want)
		return 0
	}
	return d
}

// Raw returns the valid JSON text of a member that should be an object. It may point into the request body.
func (f *Fields) Raw(name string) jsontext.Value {
	v := jsontext.Value(f.findObject(name))
	if v != nil && !v.IsValid() {
		f.Fail(name, "must be valid JSON")
		return nil
	}
	return v
}

// findObject is like find, but returns an empty list as an empty object. PHP and Lua encode both alike.
func (f *Fields) findObject(name string) []byte {
	v := f.find(name)
	if isEmpty(v, '[') {
		return []byte("{}")
	}
	return v
}

// Object returns the fields of a nested object. The caller must also check the Err of the result.
func (f *Fields) Object(name string) *Fields {
	nested := &Fields{parser: f.parser}
	if v := f.findObject(name); v != nil {
		f.parser.rest = v
		if f.parser.object(nested, false) != nil {
			f.Fail(name, "must be a JSON object with at most "+strconv.Itoa(maxMembers)+" fields")
			nested.members = nil
		}
	}
	return nested
}

// TextMap returns an object whose values are strings. As in Vault, a number becomes its text and a boolean "0" or "1".
func (f *Fields) TextMap(name string) map[string]string {
	const want = "must be a JSON object whose values are strings"
	text := f.findObject(name)
	if text == nil {
		return nil
	}
	var values map[string]jsontext.Value
	if json.Unmarshal(text, &values) != nil {
		f.Fail(name, want)
		return nil
	}
	m := make(map[string]string, len(values))
	for key, v := range values {
		switch v[0] {
		case '{', '[':
			f.Fail(name, want)
			return nil
		case '"':
			m[key] = string(f.parser.unquote(v))
		case 'n':
			m[key] = ""
		case 'f':
			m[key] = "0"
		case 't':
			m[key] = "1"
		default:
			m[key] = string(v)
		}
	}
	return m
}

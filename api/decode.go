package api

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
)

// fieldKind is the type of a field in a request body.
type fieldKind uint8

const (
	text   fieldKind = iota + 1 // a JSON string
	hidden                      // a JSON string that may be a secret: it is kept as bytes, which are overwritten
	binary                      // a JSON string in standard base64 with padding (RFC 4648 section 4)
	items                       // a list of the items of a batch (batch.go)
)

// field is one member that a request body may have. A null counts as absent, and so is refused where the field is required.
type field struct {
	name     string
	kind     fieldKind
	required bool
	max      int     // longest text in bytes; byte strings are bounded by the body
	item     []field // the fields of an item of a batch
}

// maxFields is the most fields that a body has.
const maxFields = 5

// value is what a body gave for a field.
type value struct {
	present bool
	text    string
	bytes   []byte // valid until the exchange ends
}

// decoder reads JSON objects. It refuses what a lenient reader would guess at: unknown and repeated members, other letter
// case, null for what is required, trailing data and text that is not UTF-8 (RFC 8725 asks the same of tokens). Byte strings are decoded
// straight from the body, without a copy of their base64 text.
//
// object reads flat bodies and batches, which are most of what comes, without an allocation for each, and usual ones by a scan (scan.go); into
// (bind.go) reads all others into their wire types by the same rules.
type decoder struct {
	json   jsontext.Decoder
	source bytes.Buffer
	values [maxFields]value
	arena  []byte // the decoded byte strings, one after the other
	plain  []byte // a string without its escapes

	batch      []engine.BatchItem
	references []itemName // of the items of the batch
}

// object decodes a body that must hold the fields into d.values. It may change the body. Errors are fault.Malformed and
// name the field, never its value.
func (d *decoder) object(body []byte, fields []field) error {
	if d.scan(body, fields) {
		return nil
	}
	if err := d.begin(body); err != nil {
		return err
	}
	if err := d.members(fields, &d.values); err != nil {
		return err
	}
	return d.end()
}

// begin gets ready to read a body, which must hold an object.
func (d *decoder) begin(body []byte) error {
	d.source = *bytes.NewBuffer(body)
	d.json.Reset(&d.source)
	// Decoded byte strings are shorter than their text, so the arena never moves.
	d.arena = grow(d.arena, len(body))

	if d.json.PeekKind() == '{' {
		return nil
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return malformed("the body is empty")
	}
	return malformed("the body is not a JSON object")
}

// end refuses what follows the object.
func (d *decoder) end() error {
	if _, err := d.json.ReadToken(); !errors.Is(err, io.EOF) {
		return malformed("the body goes on after the JSON object")
	}
	return nil
}

// members reads the object that comes next, which must hold the fields, into the values at their places.
func (d *decoder) members(fields []field, values *[maxFields]value) error {
	if _, err := d.json.ReadToken(); err != nil {
		return syntaxError(err)
	}
	for d.json.PeekKind() == '"' {
		name, err := d.name()
		if err != nil {
			return err
		}
		i := indexOf(fields, name)
		if i < 0 {
			return malformedField(printable(name), "is not known")
		}
		if !fields[i].required && d.json.PeekKind() == 'n' {
			if err := d.skipNull(); err != nil {
				return err
			}
			continue
		}
		if err := d.value(&fields[i], &values[i]); err != nil {
			return err
		}
	}
	if _, err := d.json.ReadToken(); err != nil {
		return syntaxError(err)
	}
	return checkRequired(fields, values)
}

// skipNull reads the null of an optional member. Many JSON libraries write an absent value so.
func (d *decoder) skipNull() error {
	if _, err := d.json.ReadToken(); err != nil {
		return syntaxError(err)
	}
	return nil
}

// name reads the name of a member. It is valid until the next read.
func (d *decoder) name() ([]byte, error) {
	quoted, err := d.json.ReadValue()
	if err != nil {
		return nil, syntaxError(err)
	}
	return d.unquote(quoted), nil
}

func (d *decoder) value(f *field, v *value) (err error) {
	v.present = true
	switch f.kind {
	case binary:
		v.bytes, err = d.bytes(f.name)
	case items:
		return d.items(f)
	default:
		content, err := d.string(f.name)
		if err != nil {
			return err
		}
		if len(content) > f.max {
			return tooLong(f.name, f.max)
		}
		if f.kind == text {
			v.text = string(content)
			return nil
		}
		v.bytes = d.keep(content)
	}
	return err
}

// keep puts a secret where it is overwritten at the end.
func (d *decoder) keep(content []byte) []byte {
	start := len(d.arena)
	d.arena = append(d.arena, content...)
	return d.arena[start:len(d.arena):len(d.arena)]
}

func tooLong(name string, limit int) error {
	return malformedField(name, "is longer than "+strconv.Itoa(limit)+" bytes")
}

// want makes sure that a value of a kind comes next, which the caller names with its article.
func (d *decoder) want(kind jsontext.Kind, name, called string) error {
	switch d.json.PeekKind() {
	case kind:
		return nil
	case 'n':
		return malformedField(name, "must not be null")
	case 't', 'f', '0', '{', '[', '"':
		return malformedField(name, "must be "+called)
	default: // no value at all
		_, err := d.json.ReadToken()
		return syntaxError(err)
	}
}

// string reads the string of a member. It is valid until the next read.
func (d *decoder) string(name string) ([]byte, error) {
	if err := d.want('"', name, "a string"); err != nil {
		return nil, err
	}
	quoted, err := d.json.ReadValue()
	if err != nil {
		return nil, syntaxError(err)
	}
	return d.unquote(quoted), nil
}

// bytes reads the base64 of a member into the arena.
func (d *decoder) bytes(name string) ([]byte, error) {
	content, err := d.string(name)
	if err != nil {
		return nil, err
	}
	if decoded, ok := d.decode(content); ok {
		return decoded, nil
	}
	return nil, malformedField(name, notBase64)
}

// decode decodes base64 into the arena.
func (d *decoder) decode(content []byte) ([]byte, bool) {
	start := len(d.arena)
	end := start + standard.DecodedLen(len(content))
	n, err := standard.Decode(d.arena[start:end], content)
	if err != nil || standard.EncodedLen(n) != len(content) { // line breaks are passed over, and are no part of the alphabet
		clear(d.arena[start:end]) // what was decoded before the error is as secret as the rest
		return nil, false
	}
	d.arena = d.arena[:start+n]
	return d.arena[start : start+n : start+n], true
}

const notBase64 = "is not standard base64 with padding"

// checkRequired reports every required field that an object does not have.
func checkRequired(fields []field, values *[maxFields]value) error {
	var list []fault.Field
	for i := range fields {
		if fields[i].required && !values[i].present {
			list = append(list, fault.Field{Name: fields[i].name, Detail: detailRequired})
		}
	}
	return missingFields(list)
}

const detailRequired = "is required"

// missingFields returns the error for a body that lacks the listed fields, or nil if there are none.
func missingFields(list []fault.Field) error {
	if list == nil {
		return nil
	}
	return &fault.Error{Kind: fault.Malformed, Op: "api.body", Detail: "the body lacks a field", Fields: list}
}

// unquote returns what a JSON string says, valid until the next call or the next read.
func (d *decoder) unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	clear(d.plain)
	d.plain = grow(d.plain, len(quoted))
	// The reader has validated the string, so there is no error.
	d.plain, _ = jsontext.AppendUnquote(d.plain[:0], quoted)
	return d.plain
}

// forget overwrites what was read so far.
func (d *decoder) forget() {
	clear(d.arena)
	d.values = [maxFields]value{}
	clear(d.batch)
	clear(d.references)
	d.arena, d.batch, d.references = d.arena[:0], d.batch[:0], d.references[:0]
}

// wipe overwrites what the decoder holds of the last body.
func (d *decoder) wipe() {
	d.forget()
	clear(d.plain)
	d.source = bytes.Buffer{}
	d.json.Reset(&d.source)
	d.arena, d.plain = poolable(d.arena), poolable(d.plain)
}

func indexOf(fields []field, name []byte) int {
	for i := range fields {
		if fields[i].name == string(name) {
			return i
		}
	}
	return -1
}

// syntaxError converts an error of the JSON reader into one that quotes nothing from the body except a duplicate name.
func syntaxError(err error) error {
	s, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case ok && errors.Is(s.Err, jsontext.ErrDuplicateName):
		return malformedField(printable([]byte(s.JSONPointer.LastToken())), "appears more than once")
	case ok && errors.Is(s.Err, io.ErrUnexpectedEOF):
		return malformed("the body ends in the middle of the JSON object")
	case ok:
		return malformed("the body is not valid JSON in UTF-8 at byte " + strconv.FormatInt(s.ByteOffset, 10))
	default:
		return malformed("the body is not valid JSON in UTF-8")
	}
}

// printable bounds a name that the caller chose, for an answer to the same caller.
func printable(name []byte) string {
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

func malformed(detail string) error { return fault.New(fault.Malformed, "api.body", detail) }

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

func malformedField(name, detail string) error {
	return &fault.Error{
		Kind: fault.Malformed, Op: "api.body", Detail: "a field of the body is not valid",
		Fields: []fault.Field{{Name: name, Detail: detail}},
	}
}

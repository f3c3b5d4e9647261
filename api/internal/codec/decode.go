package codec

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"net/http"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"cryptoserve/api/internal/problem"
	"cryptoserve/engine"
	"cryptoserve/engine/fault"
)

// FieldKind is the type of a field in a request body.
type FieldKind uint8

const (
	Text   FieldKind = iota + 1 // a JSON string
	Secret                      // a JSON string that may be a secret: it is kept as bytes, which are overwritten
	Binary                      // a JSON string in standard base64 with padding (RFC 4648 section 4)
	Items                       // a list of the items of a batch (batch.go)
)

// Field describes one member of a request body. A null counts as absent, and so is refused where the field is required.
type Field struct {
	Name       string
	Kind       FieldKind
	Required   bool
	Max        int     // longest text in bytes; byte strings are bounded by the body
	itemFields []Field // the fields of an item of a batch
}

// maxFields is the most fields that a body has.
const maxFields = 5

// Value is the decoded value of a Field.
type Value struct {
	present bool
	Text    string
	Bytes   []byte // valid until the exchange ends
}

// Decoder reads JSON objects. It refuses what a lenient reader would guess at: unknown and repeated members, other
// letter case, null for what is required, trailing data and text that is not UTF-8 (RFC 8725 asks the same of tokens).
// Byte strings are decoded straight from the body, without a copy of their base64 text.
//
// DecodeFields reads flat bodies and batches, which are the most frequent, without allocating per field, and has a
// fast path for typical input (scan.go). DecodeInto (bind.go) reads all other bodies into their wire types by the same
// rules. The zero value is ready to use. Call Wipe after each body.
type Decoder struct {
	reader    jsontext.Decoder
	source    bytes.Buffer
	Values    [maxFields]Value
	arena     []byte // the decoded byte strings, one after the other
	unescaped []byte // a string without its escapes

	Batch      []engine.BatchItem
	References []ItemReference // of the items of the batch
}

// DecodeFields decodes a body with the given fields into d.Values. It may change the body. Errors are fault.Malformed
// and name the field, never its value.
func (d *Decoder) DecodeFields(body []byte, fields []Field) error {
	if d.scan(body, fields) {
		return nil
	}
	if err := d.begin(body); err != nil {
		return err
	}
	if err := d.readMembers(fields, &d.Values); err != nil {
		return err
	}
	return d.end()
}

// begin gets ready to read a body, which must hold an object.
func (d *Decoder) begin(body []byte) error {
	d.source = *bytes.NewBuffer(body)
	d.reader.Reset(&d.source)
	// Decoded byte strings are shorter than their text, so the arena never moves.
	d.arena = Grow(d.arena, len(body))

	if d.reader.PeekKind() == '{' {
		return nil
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return Malformed("the body is empty")
	}
	return Malformed("the body is not a JSON object")
}

// end refuses what follows the object.
func (d *Decoder) end() error {
	if _, err := d.reader.ReadToken(); !errors.Is(err, io.EOF) {
		return Malformed("the body goes on after the JSON object")
	}
	return nil
}

// readMembers reads the object that comes next, which must hold the fields, into the values at their places.
func (d *Decoder) readMembers(fields []Field, values *[maxFields]Value) error {
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	for d.reader.PeekKind() == '"' {
		name, err := d.readName()
		if err != nil {
			return err
		}
		i := indexOf(fields, name)
		if i < 0 {
			return InvalidField(TruncateName(name), "is not known")
		}
		if !fields[i].Required && d.reader.PeekKind() == 'n' {
			if err := d.skipNull(); err != nil {
				return err
			}
			continue
		}
		if err := d.readValue(&fields[i], &values[i]); err != nil {
			return err
		}
	}
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	return checkRequired(fields, values)
}

// skipNull reads the null of an optional member. Many JSON libraries write an absent value so.
func (d *Decoder) skipNull() error {
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	return nil
}

// readName reads the name of a member. It is valid until the next read.
func (d *Decoder) readName() ([]byte, error) {
	quoted, err := d.reader.ReadValue()
	if err != nil {
		return nil, syntaxError(err)
	}
	return d.unquote(quoted), nil
}

func (d *Decoder) readValue(f *Field, v *Value) (err error) {
	v.present = true
	switch f.Kind {
	case Binary:
		v.Bytes, err = d.readBytes(f.Name)
	case Items:
		return d.readItems(f)
	default:
		content, err := d.readString(f.Name)
		if err != nil {
			return err
		}
		if len(content) > f.Max {
			return TooLong(f.Name, f.Max)
		}
		if f.Kind == Text {
			v.Text = string(content)
			return nil
		}
		v.Bytes = d.storeSecret(content)
	}
	return err
}

// storeSecret copies a secret into the arena, which Wipe zeroizes.
func (d *Decoder) storeSecret(content []byte) []byte {
	start := len(d.arena)
	d.arena = append(d.arena, content...)
	return d.arena[start:len(d.arena):len(d.arena)]
}

// expect checks the kind of the next value. For the error, called names that kind with its article.
func (d *Decoder) expect(kind jsontext.Kind, name, called string) error {
	switch d.reader.PeekKind() {
	case kind:
		return nil
	case 'n':
		return InvalidField(name, "must not be null")
	case 't', 'f', '0', '{', '[', '"':
		return InvalidField(name, "must be "+called)
	default: // no value at all
		_, err := d.reader.ReadToken()
		return syntaxError(err)
	}
}

// readString reads the string of a member. It is valid until the next read.
func (d *Decoder) readString(name string) ([]byte, error) {
	if err := d.expect('"', name, "a string"); err != nil {
		return nil, err
	}
	quoted, err := d.reader.ReadValue()
	if err != nil {
		return nil, syntaxError(err)
	}
	return d.unquote(quoted), nil
}

// readBytes reads the base64 of a member into the arena.
func (d *Decoder) readBytes(name string) ([]byte, error) {
	content, err := d.readString(name)
	if err != nil {
		return nil, err
	}
	if decoded, ok := d.decodeBase64(content); ok {
		return decoded, nil
	}
	return nil, InvalidField(name, NotBase64)
}

// decodeBase64 decodes base64 into the arena.
func (d *Decoder) decodeBase64(content []byte) ([]byte, bool) {
	start := len(d.arena)
	end := start + Base64.DecodedLen(len(content))
	n, err := Base64.Decode(d.arena[start:end], content)
	if err != nil || Base64.EncodedLen(n) != len(content) { // line breaks are passed over, and are no part of the alphabet
		clear(d.arena[start:end]) // what was decoded before the error is as secret as the rest
		return nil, false
	}
	d.arena = d.arena[:start+n]
	return d.arena[start : start+n : start+n], true
}

// checkRequired reports every required field that an object does not have.
func checkRequired(fields []Field, values *[maxFields]Value) error {
	var list []fault.Field
	for i := range fields {
		if fields[i].Required && !values[i].present {
			list = append(list, fault.Field{Name: fields[i].Name, Detail: detailRequired})
		}
	}
	return missingFields(list)
}

// unquote returns what a JSON string says, valid until the next call or the next read.
func (d *Decoder) unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	clear(d.unescaped)
	d.unescaped = Grow(d.unescaped, len(quoted))
	// The reader has validated the string, so there is no error.
	d.unescaped, _ = jsontext.AppendUnquote(d.unescaped[:0], quoted)
	return d.unescaped
}

// reset zeroizes and discards the values decoded so far.
func (d *Decoder) reset() {
	clear(d.arena)
	d.Values = [maxFields]Value{}
	clear(d.Batch)
	clear(d.References)
	d.arena, d.Batch, d.References = d.arena[:0], d.Batch[:0], d.References[:0]
}

// Wipe zeroizes everything that the decoder holds of the last body.
func (d *Decoder) Wipe() {
	d.reset()
	clear(d.unescaped)
	d.source = bytes.Buffer{}
	d.reader.Reset(&d.source)
	d.arena, d.unescaped = Recycle(d.arena), Recycle(d.unescaped)
}

func indexOf(fields []Field, name []byte) int {
	for i := range fields {
		if fields[i].Name == string(name) {
			return i
		}
	}
	return -1
}

// CheckMediaType accepts JSON: application/json, no media type at all, and application/x-www-form-urlencoded, which
// curl -d sends by default. There is no form to confuse it with: the body must be a JSON object either way, and
// requests with a cookie must come from this site.
func CheckMediaType(h http.Header) error {
	if len(h["Content-Encoding"]) > 0 {
		return problem.ErrMediaType
	}
	values := h["Content-Type"]
	switch {
	case len(values) == 0:
		return nil
	case len(values) > 1:
		return problem.ErrMediaType
	case values[0] == "application/json", values[0] == "application/x-www-form-urlencoded":
		return nil
	}
	mediaType, params, err := mime.ParseMediaType(values[0])
	if err != nil || (mediaType != "application/json" && mediaType != "application/x-www-form-urlencoded") {
		return problem.ErrMediaType
	}
	if charset, ok := params["charset"]; ok && !strings.EqualFold(charset, "utf-8") {
		return problem.ErrMediaType
	}
	return nil
}

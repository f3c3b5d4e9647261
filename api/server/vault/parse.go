package vault

import (
	"bytes"
	"strconv"

	"encoding/json/jsontext"

	"cryptoserve/api/server/internal/codec"
)

// maxMembers limits the members of a request body or batch item, which are searched linearly.
const maxMembers = 128

// batchField is the member whose value is a list of batch items.
const batchField = "batch_input"

// maxBatch is the maximum number of items in a batch.
const maxBatch = 10_000

// member is a member of a JSON object. Both slices usually point into the request body.
type member struct {
	name  []byte // unquoted
	value []byte // JSON text
	read  bool   // see Request.warnUnread
}

// parser splits JSON objects into their members without decoding the values. For speed, it only looks for the end of a
// string without escapes, and leaves the validation of its content to the accessor that reads it. All other values are
// validated by package jsontext.
type parser struct {
	rest   []byte   // the unparsed input
	items  [][]byte // the JSON objects in batch_input
	item   Fields   // the batch item being read
	arena  []byte   // backing storage for decoded values
	size   int      // the length of the body
	spills [][]byte // earlier arenas
	reader jsontext.Decoder
	source bytes.Buffer
}

var (
	errSyntax      = codec.Malformed("the request body must be a valid JSON object")
	errManyMembers = codec.Malformed("a JSON object in the request has more than " + strconv.Itoa(maxMembers) + " fields")
	errBatchType   = codec.InvalidField(batchField, "must be a list of JSON objects")
	errBatchLength = codec.InvalidField(batchField, "has more than "+strconv.Itoa(maxBatch)+" items; split the batch")
)

// parse splits a request body into f.
func (p *parser) parse(body []byte, f *Fields) error {
	p.rest, p.size, p.items = bytes.TrimSpace(body), len(body), p.items[:0]
	*f = Fields{parser: p, members: f.members[:0]}
	if len(p.rest) == 0 || string(p.rest) == "null" {
		return nil
	}
	if err := p.object(f, true); err != nil {
		return err
	}
	if len(p.rest) > 0 {
		return errSyntax
	}
	return nil
}

// batchItem returns the fields of an item of batch_input. They are valid until the next call.
func (p *parser) batchItem(i int) *Fields {
	p.rest = p.items[i]
	p.item.err = p.object(&p.item, false)
	return &p.item
}

// peek skips white space and returns the next character, or 0 at the end.
func (p *parser) peek() byte {
	for len(p.rest) > 0 {
		if c := p.rest[0]; c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c
		}
		p.rest = p.rest[1:]
	}
	return 0
}

func (p *parser) consume(c byte) bool {
	if p.peek() != c {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *parser) object(f *Fields, top bool) error {
	f.parser, f.members = p, f.members[:0]
	if !p.consume('{') {
		return errSyntax
	}
	if p.consume('}') {
		return nil
	}
	for more := true; more; more = p.consume(',') {
		if len(f.members) == maxMembers {
			return errManyMembers
		}
		name := p.value()
		if name == nil || name[0] != '"' || !p.consume(':') {
			return errSyntax
		}
		m := member{name: p.unquote(name)}
		if top && p.peek() == '[' && m.is(batchField) {
			start := p.rest
			if err := p.batch(); err != nil {
				return err
			}
			m.value = start[:len(start)-len(p.rest)]
		} else if m.value = p.value(); m.value == nil {
			return errSyntax
		}
		f.members = append(f.members, m)
	}
	if !p.consume('}') {
		return errSyntax
	}
	return nil
}

func (p *parser) batch() error {
	p.consume('[')
	if p.consume(']') {
		return nil
	}
	for more := true; more; more = p.consume(',') {
		if p.peek() != '{' {
			return errBatchType
		}
		if len(p.items) == maxBatch {
			return errBatchLength
		}
		start := p.rest
		if err := p.object(&p.item, false); err != nil {
			return err
		}
		p.items = append(p.items, start[:len(start)-len(p.rest)])
	}
	if !p.consume(']') {
		return errSyntax
	}
	return nil
}

// value returns the text of the next JSON value, or nil if it is invalid.
func (p *parser) value() []byte {
	n := 0
	if p.peek() == '"' {
		if end := bytes.IndexByte(p.rest[1:], '"'); end >= 0 && bytes.IndexByte(p.rest[1:1+end], '\\') < 0 {
			n = end + 2
		}
	}
	if n == 0 {
		p.source = *bytes.NewBuffer(p.rest)
		p.reader.Reset(&p.source)
		v, err := p.reader.ReadValue()
		if err != nil {
			return nil
		}
		n = len(v)
	}
	v := p.rest[:n:n]
	p.rest = p.rest[n:]
	return v
}

// unquote returns the content of a string that value has returned.
func (p *parser) unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	content, _ := jsontext.AppendUnquote(p.allocate(len(quoted))[:0], quoted) // value has validated the string
	return content
}

// allocate returns n bytes that stay valid until wipe zeroizes them.
func (p *parser) allocate(n int) []byte {
	if p.arena == nil || cap(p.arena)-len(p.arena) < n {
		if len(p.arena) > 0 {
			p.spills = append(p.spills, p.arena)
		}
		p.arena = codec.Grow(nil, max(n, p.size, 1))
	}
	start := len(p.arena)
	p.arena = p.arena[:start+n]
	return p.arena[start : start+n : start+n]
}

// wipe zeroizes the decoded values and drops all references to the body.
func (p *parser) wipe() {
	for _, b := range p.spills {
		clear(b)
	}
	clear(p.arena)
	clear(p.item.members[:cap(p.item.members)])
	clear(p.items)
	if cap(p.items) > maxMembers {
		p.items = nil
	}
	p.rest, p.spills, p.arena, p.items, p.source = nil, nil, codec.Recycle(p.arena), p.items[:0], bytes.Buffer{}
	p.reader.Reset(&p.source)
}

package main

import (
	"encoding/binary"
	"errors"
	"io"
)

const (
	protocolVersion = 1
	maxRequestBytes = 16 << 20
)

var errMalformed = errors.New("the library sent a malformed request")

// encoder builds a message of the channel. DESIGN.md describes the format.
type encoder []byte

func (e encoder) number(n uint64) encoder { return binary.BigEndian.AppendUint64(e, n) }

func (e encoder) bytes(b []byte) encoder {
	return append(binary.BigEndian.AppendUint32(e, uint32(len(b))), b...) // #nosec G115 -- the library rejects 256 MiB
}

func (e encoder) text(s string) encoder { return e.bytes([]byte(s)) }

func (e encoder) template(t template) encoder {
	var list encoder
	for _, a := range t {
		list = list.number(a.kind).bytes(a.value)
	}
	return e.bytes(list)
}

// decoder reads a message. After a read past the end, all reads return zero values and end fails.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.rest, d.failed = nil, true
		return nil
	}
	head := d.rest[:n:n]
	d.rest = d.rest[n:]
	return head
}

func (d *decoder) integer(size uint64) (n uint64) {
	for _, b := range d.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (d *decoder) number() uint64 { return d.integer(8) }
func (d *decoder) bytes() []byte  { return d.take(d.integer(4)) }
func (d *decoder) text() string   { return string(d.bytes()) }

// header reads what precedes the arguments of a request.
func (d *decoder) header() (op, slot uint64, pin string) { return d.number(), d.number(), d.text() }

// nested reads a byte string that holds a message of its own.
func (d *decoder) nested(read func(*decoder)) {
	inner := decoder{rest: d.bytes()}
	read(&inner)
	d.failed = d.failed || inner.end() != nil
}

func (d *decoder) template() (t template) {
	d.nested(func(list *decoder) {
		for len(list.rest) > 0 {
			t = append(t, attribute{list.number(), list.bytes()})
		}
	})
	return t
}

// end returns an error unless the reads have consumed exactly the message.
func (d *decoder) end() error {
	if d.failed || len(d.rest) > 0 {
		return errMalformed
	}
	return nil
}

func readFrame(r io.Reader) ([]byte, error) {
	var header [4]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size > maxRequestBytes {
		return nil, errMalformed
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

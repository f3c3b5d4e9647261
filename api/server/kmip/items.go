package kmip

import (
	"encoding/binary"
	"iter"

	"github.com/ovh/kmip-go/ttlv"
)

// This file reads and writes single TTLV items. The library decodes a message only as a whole and only if it knows
// every payload, but an error response must echo the operations of any request.

const (
	itemHeaderSize = 8
	itemAlignment  = 8
)

// item is an encoded TTLV item. Its slices alias the message.
type item struct {
	tag   int
	kind  ttlv.Type
	value []byte
	raw   []byte // header, value and padding
}

func padded(n int) int { return (n + itemAlignment - 1) / itemAlignment * itemAlignment }

// firstItem returns the item at the start of data. If data is truncated, whole is false and the item has the bytes that
// are present.
func firstItem(data []byte) (it item, whole bool) {
	if len(data) < itemHeaderSize {
		return item{raw: data}, false
	}
	it = item{tag: int(binary.BigEndian.Uint32(data) >> 8), kind: ttlv.Type(data[3]), value: data[itemHeaderSize:], raw: data}
	length := int64(binary.BigEndian.Uint32(data[4:]))
	if length > int64(len(it.value)) || padded(int(length)) > len(it.value) {
		return it, false
	}
	it.value, it.raw = it.value[:length], data[:itemHeaderSize+padded(int(length))]
	return it, true
}

// fields iterates over the fields of a structure, including a truncated last one.
func (it item) fields() iter.Seq[item] {
	return func(yield func(item) bool) {
		for rest := it.value; it.kind == ttlv.TypeStructure && len(rest) > 0; {
			field, _ := firstItem(rest)
			if !yield(field) {
				return
			}
			rest = rest[len(field.raw):]
		}
	}
}

// field returns the first field with the given tag, or the zero item.
func (it item) field(tag int) item {
	for f := range it.fields() {
		if f.tag == tag {
			return f
		}
	}
	return item{}
}

// number returns the value of an integer or enumeration, or 0.
func (it item) number() uint32 {
	if len(it.value) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(it.value)
}

// zero reports whether the value is empty, zero or false.
func (it item) zero() bool {
	for _, b := range it.value {
		if b != 0 {
			return false
		}
	}
	return true
}

func appendHeader(out []byte, tag int, kind ttlv.Type, length int) []byte {
	out = binary.BigEndian.AppendUint32(out, uint32(tag)<<8|uint32(kind)) // #nosec G115 -- tags have 24 bits
	return binary.BigEndian.AppendUint32(out, uint32(length))             // #nosec G115 -- bounded by the message limits
}

func appendItem[V string | []byte](out []byte, tag int, kind ttlv.Type, value V) []byte {
	var padding [itemAlignment]byte
	out = append(appendHeader(out, tag, kind, len(value)), value...)
	return append(out, padding[:padded(len(value))-len(value)]...)
}

func appendNumber[N ~uint32 | ~int32 | int](out []byte, tag int, kind ttlv.Type, n N) []byte {
	return binary.BigEndian.AppendUint64(appendHeader(out, tag, kind, 4), uint64(n)<<32) // #nosec G115 -- same bits
}

// appendStructure appends a structure with the fields that add appends.
func appendStructure(out []byte, tag int, add func([]byte) []byte) []byte {
	start := len(out)
	out = add(appendHeader(out, tag, ttlv.TypeStructure, 0))
	appendHeader(out[:start], tag, ttlv.TypeStructure, len(out)-start-itemHeaderSize)
	return out
}

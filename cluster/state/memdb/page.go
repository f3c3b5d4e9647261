package memdb

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"weak"

	"github.com/klauspost/compress/s2"
)

// entry is a key of an index and its value. The value is a record or, if it has been packed, an *encodedValue. The
// secondary indexes of a table with a Packing hold only the latter.
type entry struct {
	key   string
	value any
}

// encodedValue is an encoded record in a primary index, and a primary key in a secondary one.
type encodedValue struct {
	bytes  []byte
	record atomic.Value // set by the first reader
}

// page is a run of entries in key order. It is either open, or packed into bytes that the garbage collector need not
// scan. Only its owner modifies it, before anything else can read it.
type page struct {
	id    uint64 // a page that replaces this one has the same ID only if it has the same entries
	owner uint64

	open []entry

	// packed is the following, compressed with S2. Lengths are uvarints.
	//
	//	length of all keys || all keys || for each entry: length of the key || length of the value || value
	packed      []byte
	packedCount int
	pinned      map[int]any // records by position, whose packed values are empty
	// unpacked lets readers share the decoding of a page that is in use, until a garbage collection finds it unused.
	unpacked atomic.Pointer[weak.Pointer[pageContents]]
}

// pageContents holds the entries of a packed page.
type pageContents struct{ entries []entry }

var lastID atomic.Uint64

// newID returns a number that identifies a page or a tree within this process. It is never 0.
func newID() uint64 { return lastID.Add(1) }

func (p *page) isPacked() bool { return p.packed != nil }

func (p *page) len() int { return len(p.open) + p.packedCount }

// entries returns the page's entries, which the caller must not modify.
func (p *page) entries() []entry {
	if !p.isPacked() {
		return p.open
	}

	if cached := p.unpacked.Load(); cached != nil {
		if contents := cached.Value(); contents != nil {
			return contents.entries
		}
	}

	contents := &pageContents{p.unpack()}
	p.unpacked.Store(new(weak.Make(contents)))
	return contents.entries
}

// search returns the position at which entries has or would have a key.
func search(entries []entry, key string) (at int, found bool) {
	return slices.BinarySearchFunc(entries, key, func(e entry, key string) int { return strings.Compare(e.key, key) })
}

// packer packs pages, and reuses its buffers.
type packer struct {
	packing         *Packing
	raw, compressed []byte
}

// pack returns a packed page with the entries of an open one.
func (p *packer) pack(open *page) *page {
	entries := open.open
	result := &page{id: open.id, packedCount: len(entries)}

	keysLength := 0
	for _, e := range entries {
		keysLength += len(e.key)
	}

	p.raw = binary.AppendUvarint(p.raw[:0], uint64(keysLength)) // #nosec G115 -- a length
	for _, e := range entries {
		p.raw = append(p.raw, e.key...)
	}

	for i, e := range entries {
		var value []byte
		if p.packing.pins(e.value) {
			result.pin(i, e.value)
		} else {
			value = p.packing.encoding(e.value)
		}

		p.raw = binary.AppendUvarint(p.raw, uint64(len(e.key)))
		p.raw = binary.AppendUvarint(p.raw, uint64(len(value)))
		p.raw = append(p.raw, value...)
	}

	p.compressed = s2.Encode(p.compressed[:cap(p.compressed)], p.raw) //nolint:staticcheck // its successor is another module; no page is stored
	result.packed = slices.Clone(p.compressed)
	return result
}

func (p *page) pin(at int, record any) {
	if p.pinned == nil {
		p.pinned = map[int]any{}
	}
	p.pinned[at] = record
}

func (p *page) unpack() []entry {
	raw, err := s2.Decode(nil, p.packed)
	if err != nil {
		panic(fmt.Sprintf("memdb: unpack a page: %v", err)) // it never left this process
	}

	nextLength := func() uint64 {
		length, width := binary.Uvarint(raw)
		raw = raw[width:]
		return length
	}
	nextField := func() []byte {
		length := nextLength()
		field := raw[:length:length]
		raw = raw[length:]
		return field
	}

	keys := string(nextField())
	entries := make([]entry, p.packedCount)
	values := make([]encodedValue, p.packedCount)
	for i := range entries {
		keyLength := nextLength()
		values[i].bytes = nextField()

		entries[i] = entry{keys[:keyLength], &values[i]}
		keys = keys[keyLength:]
	}

	for at, record := range p.pinned {
		entries[at].value = record
	}
	return entries
}

package memdb

// maxOpenPages is the number of open pages at which an index is packed. With about 15,000 entries, it has that many.
const maxOpenPages = 512

// Packing lets a large table keep its records encoded and compressed. A read may then return a new copy of a record, so
// pointers to its records must not be compared. A scan takes about ten times as long, unless it needs only the keys or
// the encodings.
type Packing struct {
	Encode func(record any) []byte
	Decode func(encoded []byte) any
	// Pinned, if not nil, selects the records that stay as they are, so that their pointers can be compared.
	Pinned func(record any) bool
	// Forced packs every write, and makes every read return a new copy. It lets tests of small tables find what depends
	// on pointers.
	Forced bool
}

func (p *Packing) openPageLimit() int {
	if p.Forced {
		return 0
	}
	return maxOpenPages
}

func (p *Packing) pins(value any) bool {
	_, isEncoded := value.(*encodedValue)
	return !isEncoded && p.Pinned != nil && p.Pinned(value)
}

// encoding returns the bytes of an entry's value.
func (p *Packing) encoding(value any) []byte {
	if encoded, ok := value.(*encodedValue); ok {
		return encoded.bytes
	}
	return p.Encode(value)
}

// record returns the record for a value of a primary index, or nil for nil. p is nil if the table is never packed.
func (p *Packing) record(value any) any {
	encoded, ok := value.(*encodedValue)
	if !ok {
		return value
	}
	if p.Forced {
		return p.Decode(encoded.bytes)
	}

	if encoded.record.Load() == nil {
		encoded.record.CompareAndSwap(nil, p.Decode(encoded.bytes))
	}
	return encoded.record.Load()
}

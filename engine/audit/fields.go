package audit

import "iter"

// Fields holds the values of a record that say who used which key, and with what result. Texts are escaped as in the
// line, share its memory, and are nil if absent.
type Fields struct {
	RequestID, Tenant, Subject, Kind        []byte
	Resource, Context, KeyID, Result, Cause []byte

	Out        uint64 // bytes
	LatencyUS  uint64
	HasChanges bool

	batch []byte
}

func (l *line) fields() Fields {
	return Fields{
		RequestID: l.requestID, Tenant: l.tenant, Subject: l.subject, Kind: l.kind,
		Resource: l.resource, Context: l.context, KeyID: l.keyID, Result: l.result, Cause: l.cause,
		Out: l.out, LatencyUS: l.latency, HasChanges: l.hasChanges, batch: l.batch,
	}
}

// Operation is a batch item, or the only operation of any other record.
type Operation struct {
	Failed       bool   // the item has an error code; see also the record's result
	KeyID        []byte // the item's, or else the record's
	Fingerprints Fingerprints
}

// Operations yields the record's batch items, or one operation if it has none.
func (f *Fields) Operations() iter.Seq[Operation] {
	return func(yield func(Operation) bool) {
		if len(f.batch) == 0 {
			yield(Operation{KeyID: f.KeyID, Fingerprints: FingerprintsOf(f.Cause)})
			return
		}

		for c, more := (cursor{b: f.batch}), true; more; more = c.comma() {
			if !yield(c.operation(f.KeyID)) {
				return
			}
		}
	}
}

// operation reads a batch item. Unlike cursor.item, it does not check that the item is canonical.
func (c *cursor) operation(keyID []byte) Operation {
	c.literal(`[`)
	c.size()
	c.literal(`,`)
	c.size()

	texts := [len(itemText)][]byte{nil, nil, keyID}
	for n := 0; n < len(texts) && c.comma(); n++ {
		texts[n] = c.text(itemText[n])
	}
	c.literal(`]`)

	return Operation{Failed: len(texts[0]) > 0, Fingerprints: FingerprintsOf(texts[1]), KeyID: texts[2]}
}

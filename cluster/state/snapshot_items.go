package state

import (
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// item is the encoding of one record in snapshots and digests: the array [table number, record].
type item struct {
	_      struct{} `cbor:",toarray"`
	Table  uint8
	Record cbor.RawMessage
}

// itemHead is the first byte of an item: the CBOR head of an array of two elements.
const itemHead = 0x82

// EncodeItems calls yield with every encoded record, ordered by table and primary key. Equal states yield equal
// sequences.
func (v *View) EncodeItems(yield func(encoded []byte) error) error {
	for _, t := range tables {
		var err error
		switch {
		case t.name == tableLegacy:
			err = v.encodeLegacy(yield)
		case t.indexes[indexID].Packing != nil:
			err = v.copyItems(&t, yield)
		default:
			err = v.encodeTable(&t, yield)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *View) encodeTable(t *table, yield func(encoded []byte) error) error {
	for r := range allRecords(v.txn, t.name) {
		encoded, err := encodeItem(t.number, r)
		if err != nil {
			return fmt.Errorf("encode a record of %s: %w", t.name, err)
		}
		if err := yield(encoded); err != nil {
			return err
		}
	}
	return nil
}

// copyItems is like encodeTable for a table that may be packed. It decodes no record.
func (v *View) copyItems(t *table, yield func(encoded []byte) error) error {
	number, err := command.Marshal(t.number)
	if err != nil {
		return err
	}

	records, err := v.txn.Get(t.name, indexID)
	if err != nil {
		return err
	}

	for r := records.NextEncoded(); r != nil; r = records.NextEncoded() {
		if err := yield(slices.Concat([]byte{itemHead}, number, r)); err != nil {
			return err
		}
	}
	return nil
}

func encodeItem(table uint8, r any) ([]byte, error) {
	return command.Marshal([2]any{table, r}) // an item, without encoding the record separately
}

// DecodeItems inserts a sequence of records from EncodeItems into txn and returns their number. The sequence must
// be authenticated: checking that it is canonical would encode every record again.
func DecodeItems(txn *memdb.Txn, b []byte) (n uint64, err error) {
	defer batchCounts(txn)()

	next := func(v any) (err error) {
		b, err = command.UnmarshalFirstTrusted(b, v)
		return err
	}

	for len(b) > 0 {
		if b[0] != itemHead { // it is skipped, so that the record is not copied
			return n, fmt.Errorf("%w: not an item", command.ErrMalformed)
		}

		var table uint8
		b = b[1:]
		if err := next(&table); err != nil {
			return n, err
		}

		if err := loadRecord(txn, table, next); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// putItem decodes and inserts one record from EncodeItems.
func putItem(txn *memdb.Txn, i item) error {
	return loadRecord(txn, i.Table, func(r any) error { return command.Unmarshal(i.Record, r) })
}

// putItemUnchecked is like putItem, but leaves it to the caller to verify that the encoding is canonical.
func putItemUnchecked(txn *memdb.Txn, i item) error {
	return loadRecord(txn, i.Table, func(r any) error {
		_, err := command.UnmarshalFirstTrusted(i.Record, r)
		return err
	})
}

func tableNumbered(number uint8) (*table, error) {
	for i := range tables {
		if tables[i].number == number {
			return &tables[i], nil
		}
	}
	return nil, fmt.Errorf("unknown table %d; upgrade this node", number)
}

func loadRecord(txn *memdb.Txn, number uint8, decode func(record any) error) error {
	t, err := tableNumbered(number)
	if err != nil {
		return err
	}

	r := t.empty()
	if err := decode(r); err != nil {
		return fmt.Errorf("record of table %s: %w", t.name, err)
	}

	if k, ok := r.(*keys.LegacyKey); ok {
		putLegacy(txn, k)
		return nil
	}

	shareStrings(r)
	adjustRecordCounts(txn, t.name, r, 1)
	if err := txn.Insert(t.name, r); err != nil {
		return fmt.Errorf("record of table %s: %w", t.name, err)
	}
	return nil
}

// encodedRecord returns the encoding of a record, or nil for no record.
func encodedRecord(record any) []byte {
	if record == nil {
		return nil
	}

	encoded, err := command.Marshal(record)
	if err != nil {
		panic(fmt.Sprintf("cluster: encode a %T: %v", record, err)) // it was decoded before
	}
	return encoded
}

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

// EncodeItems calls yield with every encoded record, ordered by table and primary key. Equal states yield equal
// sequences.
func (v *View) EncodeItems(yield func(encoded []byte) error) error {
	for _, t := range tables {
		if t.name == tableLegacy {
			if err := v.encodeLegacy(yield); err != nil {
				return err
			}
			continue
		}
		for r := range allRecords(v.txn, t.name) {
			encoded, err := encodeItem(t.number, r)
			if err != nil {
				return fmt.Errorf("encode a record of %s: %w", t.name, err)
			}
			if err := yield(encoded); err != nil {
				return err
			}
		}
	}
	return nil
}

func encodeItem(table uint8, r any) ([]byte, error) {
	record, err := command.Marshal(r)
	if err != nil {
		return nil, err
	}
	return command.Marshal(item{Table: table, Record: record})
}

// DecodeItems inserts a sequence of records from EncodeItems into txn and returns their number. The sequence must
// be authenticated: checking that it is canonical would encode every record again.
func DecodeItems(txn *memdb.Txn, b []byte) (n uint64, err error) {
	defer batchCounts(txn)()
	for len(b) > 0 {
		var i item
		if b, err = command.UnmarshalFirstTrusted(b, &i); err != nil {
			return n, err
		}
		if err := loadItem(txn, i, unmarshalTrusted); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// putItem decodes and inserts one record from EncodeItems.
func putItem(txn *memdb.Txn, i item) error { return loadItem(txn, i, command.Unmarshal) }

func unmarshalTrusted(data []byte, v any) error {
	_, err := command.UnmarshalFirstTrusted(data, v) // an item holds exactly one value
	return err
}

func loadItem(txn *memdb.Txn, i item, unmarshal func([]byte, any) error) error {
	at := slices.IndexFunc(tables, func(t table) bool { return t.number == i.Table })
	if at < 0 {
		return fmt.Errorf("unknown table %d; upgrade this node", i.Table)
	}
	t := &tables[at]
	r := t.empty()
	if err := unmarshal(i.Record, r); err != nil {
		return fmt.Errorf("record of table %s: %w", t.name, err)
	}
	if k, ok := r.(*keys.LegacyKey); ok {
		putLegacy(txn, k)
		return nil
	}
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

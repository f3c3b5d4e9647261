package codec

import (
	"strconv"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
)

// ItemReference is the caller's label for a batch item, which the response echoes. Its Member field names the JSON
// field that held the label: "reference", or "id" for upstream CryptoServe clients.
type ItemReference struct {
	Member string
	Text   []byte
}

var errBatchTooLarge = &fault.Error{
	Kind: fault.TooLarge, Op: "api.batch",
	Detail: "the batch has more than " + strconv.Itoa(encryption.MaxBatch) + " items",
	Fields: []fault.Field{{Name: "items", Detail: "must have at most " + strconv.Itoa(encryption.MaxBatch) + " items; split the batch"}},
}

// readItems reads the items of a batch into d.Batch and d.References.
func (d *Decoder) readItems(f *Field) error {
	if err := d.expect('[', f.Name, "a list"); err != nil {
		return err
	}
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	d.Batch, d.References = d.Batch[:0], d.References[:0]
	for d.reader.PeekKind() != ']' {
		if len(d.Batch) == encryption.MaxBatch {
			return errBatchTooLarge
		}
		if d.reader.PeekKind() != '{' {
			return d.expect('{', f.Name+"["+strconv.Itoa(len(d.Batch))+"]", "an object")
		}
		var values [maxFields]Value
		if err := d.readMembers(f.itemFields, &values); err != nil {
			return prefixFields(f.Name+"["+strconv.Itoa(len(d.Batch))+"]", err)
		}
		if !d.addItem(f, &values) {
			return prefixFields(f.Name+"["+strconv.Itoa(len(d.Batch))+"]",
				InvalidField("id", "cannot be used together with the 'reference' field"))
		}
	}
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	return nil
}

// addItem appends a decoded item to the batch. It returns false if the item has both a "reference" and an "id" field.
func (d *Decoder) addItem(f *Field, values *[maxFields]Value) bool {
	named := itemReference
	if values[itemID].present {
		named = itemID
	}
	if named == itemID && values[itemReference].present {
		return false
	}
	d.Batch = append(d.Batch, encryption.BatchItem{
		Data: values[itemData].Bytes, AssociatedData: values[itemAssociatedData].Bytes,
	})
	d.References = append(d.References, ItemReference{f.itemFields[named].Name, values[named].Bytes})
	return true
}

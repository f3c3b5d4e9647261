package codec

import "cryptoserve/api/wire"

// Indexes into Decoder.Values after decoding EncryptFields or DecryptFields.
const (
	DataField = iota
	ContextField
	AssociatedDataField
	UsageField
	AlgorithmField
)

// EncryptFields describes wire.EncryptRequest.
var EncryptFields = FieldsOf[wire.EncryptRequest]([]Field{
	DataField:           {Name: "plaintext", Kind: Binary, Required: true},
	ContextField:        {Name: "context", Kind: Text, Required: true},
	AssociatedDataField: {Name: "associated_data", Kind: Binary},
	UsageField:          {Name: "usage", Kind: Text},
	AlgorithmField:      {Name: "algorithm", Kind: Text},
})

// DecryptFields describes the fields of wire.DecryptRequest. Rewrap requests have the same fields.
var DecryptFields = FieldsOf[wire.DecryptRequest]([]Field{
	DataField:           {Name: "ciphertext", Kind: Binary, Required: true},
	ContextField:        {Name: "context", Kind: Text, Required: true},
	AssociatedDataField: {Name: "associated_data", Kind: Binary},
})

// Indexes into the decoded field values of a batch request and of each batch item.
const (
	batchItems = iota
	BatchContext
	BatchUsage
	BatchAlgorithm

	itemData           = 0
	itemAssociatedData = 1
	itemReference      = 2
	itemID             = 3
)

func itemFields[T any](data string) []Field {
	return FieldsOf[T]([]Field{
		itemData:           {Name: data, Kind: Binary, Required: true},
		itemAssociatedData: {Name: "associated_data", Kind: Binary},
		itemReference:      {Name: "reference", Kind: Secret},
		itemID:             {Name: "id", Kind: Secret},
	})
}

// The fields of wire.BatchEncryptRequest and wire.BatchDecryptRequest.
var (
	BatchEncryptFields = FieldsOf[wire.BatchEncryptRequest]([]Field{
		batchItems:     {Name: "items", Kind: Items, Required: true, itemFields: itemFields[wire.BatchEncryptItem]("plaintext")},
		BatchContext:   {Name: "context", Kind: Text, Required: true},
		BatchUsage:     {Name: "usage", Kind: Text},
		BatchAlgorithm: {Name: "algorithm", Kind: Text},
	})
	BatchDecryptFields = FieldsOf[wire.BatchDecryptRequest]([]Field{
		batchItems:   {Name: "items", Kind: Items, Required: true, itemFields: itemFields[wire.BatchDecryptItem]("ciphertext")},
		BatchContext: {Name: "context", Kind: Text, Required: true},
	})
)

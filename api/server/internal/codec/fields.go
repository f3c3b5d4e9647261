package codec

import "cryptoserve/engine/record/entity"

// Indexes into Decoder.Values after decoding EncryptFields or DecryptFields.
const (
	DataField = iota
	ContextField
	AssociatedDataField
	UsageField
	AlgorithmField
)

// MaxNameLength is the default maximum length of a text field, such as an algorithm name.
const MaxNameLength = 64

// EncryptFields describes wire.EncryptRequest.
var EncryptFields = []Field{
	DataField:           {Name: "plaintext", Kind: Binary, Required: true},
	ContextField:        {Name: "context", Kind: Text, Required: true, Max: entity.ContextNameMax},
	AssociatedDataField: {Name: "associated_data", Kind: Binary},
	UsageField:          {Name: "usage", Kind: Text, Max: MaxNameLength},
	AlgorithmField:      {Name: "algorithm", Kind: Text, Max: MaxNameLength},
}

// DecryptFields describes the fields of wire.DecryptRequest. Rewrap requests have the same fields.
var DecryptFields = []Field{
	DataField:           {Name: "ciphertext", Kind: Binary, Required: true},
	ContextField:        {Name: "context", Kind: Text, Required: true, Max: entity.ContextNameMax},
	AssociatedDataField: {Name: "associated_data", Kind: Binary},
}

// maxReferenceBytes is the maximum length of the caller's reference for a batch item.
const maxReferenceBytes = 128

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

func itemFields(data string) []Field {
	return []Field{
		itemData:           {Name: data, Kind: Binary, Required: true},
		itemAssociatedData: {Name: "associated_data", Kind: Binary},
		itemReference:      {Name: "reference", Kind: Secret, Max: maxReferenceBytes},
		itemID:             {Name: "id", Kind: Secret, Max: maxReferenceBytes},
	}
}

// The fields of wire.BatchEncryptRequest and wire.BatchDecryptRequest.
var (
	BatchEncryptFields = []Field{
		batchItems:     {Name: "items", Kind: Items, Required: true, itemFields: itemFields("plaintext")},
		BatchContext:   {Name: "context", Kind: Text, Required: true, Max: entity.ContextNameMax},
		BatchUsage:     {Name: "usage", Kind: Text, Max: MaxNameLength},
		BatchAlgorithm: {Name: "algorithm", Kind: Text, Max: MaxNameLength},
	}
	BatchDecryptFields = []Field{
		batchItems:   {Name: "items", Kind: Items, Required: true, itemFields: itemFields("ciphertext")},
		BatchContext: {Name: "context", Kind: Text, Required: true, Max: entity.ContextNameMax},
	}
)

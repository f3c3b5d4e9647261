package client

import (
	"encoding/base64"
	"encoding/json"

	"cryptoserve/api/wire"
)

// encodeRequest returns the JSON encoding of a request body.
func encodeRequest(body any) (requestBody, error) {
	switch req := body.(type) {
	case wire.EncryptRequest:
		return encodeMessage(&req, plaintextStart, &req.Plaintext)
	case wire.DecryptRequest:
		return encodeMessage(&req, ciphertextStart, &req.Ciphertext)
	case wire.RewrapRequest:
		return encodeMessage(&req, ciphertextStart, &req.Ciphertext)
	case wire.BatchEncryptRequest:
		if encoded, ok := encodePlaintexts(req); ok {
			return requestBody{text: encoded}, nil
		}
	}
	return marshalBody(body)
}

func marshalBody(body any) (requestBody, error) {
	text, err := json.Marshal(body)
	return requestBody{text: text}, err
}

// encodePlaintexts is a fast path for a batch encrypt request, with the same output as encoding/json. It returns false
// if there are no items, or if an item has a label or a nil plaintext.
func encodePlaintexts(req wire.BatchEncryptRequest) ([]byte, bool) {
	const associatedStart, itemEnd = `","associated_data":"`, `"},`
	items, size := req.Items, 0
	for i := range items {
		item := &items[i]
		if item.Reference != "" || item.ID != "" || item.Plaintext == nil {
			return nil, false
		}
		size += len(plaintextStart+associatedStart+itemEnd) + base64.StdEncoding.EncodedLen(len(item.Plaintext)) +
			base64.StdEncoding.EncodedLen(len(item.AssociatedData))
	}
	req.Items = []wire.BatchEncryptItem{}
	empty, err := json.Marshal(req) // ends with "items":[]}
	if err != nil || len(items) == 0 {
		return nil, false
	}
	out := append(make([]byte, 0, len(empty)+size), empty[:len(empty)-len("]}")]...)
	for i := range items {
		out = base64.StdEncoding.AppendEncode(append(out, plaintextStart...), items[i].Plaintext)
		if len(items[i].AssociatedData) > 0 {
			out = base64.StdEncoding.AppendEncode(append(out, associatedStart...), items[i].AssociatedData)
		}
		out = append(out, itemEnd...)
	}
	return append(out[:len(out)-len(",")], "]}"...), true
}

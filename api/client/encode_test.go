package client

import (
	"testing"

	"cryptoserve/api/wire"
)

func TestEncodeRequestAgreesWithJSON(t *testing.T) {
	data := []byte{0xfb, 0xff}
	for _, tt := range []struct {
		items []wire.BatchEncryptItem
		fast  bool
	}{
		{[]wire.BatchEncryptItem{{Plaintext: data}}, true},
		{[]wire.BatchEncryptItem{{Plaintext: []byte{}, AssociatedData: data}, {Plaintext: data}}, true},
		{[]wire.BatchEncryptItem{{Plaintext: data, Reference: "a"}}, false},
		{[]wire.BatchEncryptItem{{Plaintext: data, ID: "a"}}, false},
		{[]wire.BatchEncryptItem{{}}, false},
		{nil, false},
	} {
		req := wire.BatchEncryptRequest{Context: `"]}`, Usage: "at_rest", Algorithm: "a", Items: tt.items}
		checkRequestBody(t, req)
		if _, fast := encodePlaintexts(req); fast != tt.fast {
			t.Errorf("%v: fast path %v, want %v", tt.items, fast, tt.fast)
		}
	}
}

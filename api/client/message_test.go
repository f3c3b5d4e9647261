package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"cryptoserve/api/wire"
)

func TestMessageRequestsAgreeWithJSON(t *testing.T) {
	large := bytes.Repeat([]byte{0xfb, 0xff, 0xfe}, largeMessageBytes)
	for _, data := range [][]byte{nil, {}, large[:1], large, large[1:], large[2:]} {
		for _, req := range []any{
			wire.EncryptRequest{Plaintext: data, Context: `"<é`, AssociatedData: data, Usage: "at_rest"},
			wire.DecryptRequest{Ciphertext: data, Context: "a"},
			wire.RewrapRequest{Ciphertext: data, AssociatedData: data},
		} {
			checkRequestBody(t, req)
		}
	}
}

// messageResponses are valid responses in a node's layout.
var messageResponses = []string{
	`{"ciphertext":"YWJjZA==","algorithm":"A","key_id":"k","format":4,"warnings":["w"]}`,
	`{"plaintext":"YWJjZGU=","key_id":"k","rewrap":true}`,
	`{"plaintext":"YWJjZGVm"}`,
}

// checkMessage compares the result and the error with those of encoding/json.
func checkMessage[T any](t *testing.T, body []byte) {
	t.Helper()
	var got, want T
	var gotErr error
	if !decodeMessage(body, &got) {
		gotErr = json.Unmarshal(body, &got)
	}

	wantErr := json.Unmarshal(body, &want)
	if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
		t.Errorf("%q: got %+v, %v; want %+v, %v", body, got, gotErr, want, wantErr)
	}
}

func checkMessages(t *testing.T, body []byte) {
	t.Helper()
	checkMessage[wire.EncryptResponse](t, body)
	checkMessage[wire.DecryptResponse](t, body)
}

func TestEditedMessageResponsesAgreeWithJSON(t *testing.T) {
	insertions := []string{
		"", "A", "=", "\n", "\r\n\r\n", "\x00", `\`, `\/`, `\n`, `\u0041`, `"`, ",", "}", " ", "\xff", `,"":1`,
		`,"plaintext":"YQ=="`, `,"PLAINTEXT":null`, `,"plaintext":""`, `,"ciphertext":[1,null]`, `,"ciphertext":"?"`,
	}
	for _, response := range messageResponses {
		for at := range len(response) + 1 {
			for _, removed := range []int{0, 1, len(response)} {
				end := min(at+removed, len(response))
				for _, insertion := range insertions {
					checkMessages(t, []byte(response[:at]+insertion+response[end:]))
				}
			}
		}
	}
}

func FuzzDecodeMessage(f *testing.F) {
	for _, response := range messageResponses {
		body := []byte(response)
		if !decodeMessage(body, new(wire.EncryptResponse)) && !decodeMessage(body, new(wire.DecryptResponse)) {
			f.Fatalf("the fast path rejects %s", body)
		}
		f.Add(body)
	}
	f.Fuzz(checkMessages)
}

func TestDecodedMessageOutlivesItsBuffer(t *testing.T) {
	plaintext := bytes.Repeat([]byte("secret"), largeMessageBytes)
	text := base64.StdEncoding.AppendEncode(nil, plaintext)
	body := slices.Concat([]byte(plaintextStart), text, []byte(`","key_id":"k"}`))

	var got wire.DecryptResponse
	err := decodeResponse(body, &got)
	clear(body)
	if err != nil || !bytes.Equal(got.Plaintext, plaintext) || got.KeyID != "k" {
		t.Errorf("got %.20q and key %q, %v; want the plaintext and key k", got.Plaintext, got.KeyID, err)
	}
}

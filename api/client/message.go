package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"

	"cryptoserve/api/wire"
)

// The requests and responses for a single message start with it. The functions in this file keep its base64 text away
// from encoding/json, which would scan and copy it several times.
const (
	plaintextStart  = `{"plaintext":"`
	ciphertextStart = `{"ciphertext":"`
)

// largeMessageBytes is the size below which encoding/json is as fast.
const largeMessageBytes = 4 << 10

// encodeMessage returns the JSON of a request, with the same output as encoding/json. message points to the request's
// first field, which start names. It overwrites that field.
func encodeMessage(req any, start string, message *[]byte) (requestBody, error) {
	data := *message
	if len(data) < largeMessageBytes {
		return marshalBody(req)
	}

	*message = []byte{}
	body, err := marshalBody(req)
	body.message, body.messageAt = &borrowedMessage{data: data}, len(start)
	return body, err
}

// messageField returns the field of a response that receives its message, and the text with which a node starts that
// response. The field is nil for other responses.
func messageField(out any) (message *[]byte, start string) {
	switch resp := out.(type) {
	case *wire.EncryptResponse:
		return &resp.Ciphertext, ciphertextStart
	case *wire.DecryptResponse:
		return &resp.Plaintext, plaintextStart
	}
	return nil, ""
}

// decodeMessage is a fast path for a response that starts with its message. If it returns false, encoding/json must
// decode the body.
func decodeMessage(body []byte, out any) bool {
	message, start := messageField(out)
	if message == nil {
		return false
	}

	data, rest, ok := cutBase64(body, start)
	if !ok {
		return false
	}

	// An unknown member takes the message's place. A repeated member then overwrites it, as in the whole body.
	previous := *message
	*message = data
	if json.Unmarshal(slices.Concat([]byte(`{"":"`), rest), out) != nil {
		*message = previous
		return false
	}
	return true
}

// cutBase64 decodes the JSON string that start opens, and returns the text from its closing quotation mark on. It
// accepts only base64 that is not empty and has no escapes.
func cutBase64(text []byte, start string) (data, rest []byte, ok bool) {
	text, ok = bytes.CutPrefix(text, []byte(start))
	length := bytes.IndexByte(text, '"')
	if !ok || length <= 0 {
		return nil, nil, false
	}

	data = make([]byte, base64.StdEncoding.DecodedLen(length))
	n, err := base64.StdEncoding.Decode(data, text[:length])
	// The lengths differ if the base64 decoder skipped a line break, which JSON does not allow in a string.
	if err != nil || base64.StdEncoding.EncodedLen(n) != length {
		return nil, nil, false
	}
	return data[:n], text[length:], true
}

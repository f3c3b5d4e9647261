package client

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"sync"

	"cryptoserve/api/wire"
)

// The parts of a batch encrypt response, as a node writes them.
const resultsStart = `{"results":[`

var ciphertextEnd = regexp.MustCompile(`^","algorithm":"([\w+.-]+)","key_id":"([\w.-]+)","format":([1-9])\}`)

// maxPreallocatedBytes limits the buffer that is allocated for a response before its data has arrived.
const maxPreallocatedBytes = 4 << 20

// responseBuffers pools the buffers for large responses. A buffer that may hold plaintext is zeroized first.
var responseBuffers = sync.Pool{New: func() any { return new([]byte) }}

// borrowBuffer returns a pooled buffer for a response that is often large, and nil for others. The decoded form of such
// a response does not refer to the buffer.
func borrowBuffer(resp *http.Response, out any) (buffer []byte, release func()) {
	message, _ := messageField(out)
	isLargeMessage := message != nil && resp.ContentLength >= largeMessageBytes
	_, isBatch := out.(*wire.BatchEncryptResponse)
	if resp.StatusCode != http.StatusOK || !isLargeMessage && !isBatch {
		return nil, func() {}
	}

	pooled := responseBuffers.Get().(*[]byte)
	*pooled = reserve(*pooled, resp.ContentLength)
	return *pooled, func() {
		if isLargeMessage {
			clear((*pooled)[:min(int64(cap(*pooled)), resp.ContentLength)])
		}
		responseBuffers.Put(pooled)
	}
}

// reserve returns an empty buffer that readAll need not grow for the expected length, which is -1 if it is unknown. It
// reuses b if that is large enough.
func reserve(b []byte, expected int64) []byte {
	return slices.Grow(b[:0], int(min(max(expected, 0), maxPreallocatedBytes))+bytes.MinRead)
}

// readAll is like io.ReadAll, but it appends to b.
func readAll(b []byte, r io.Reader) ([]byte, error) {
	buffer := bytes.NewBuffer(b)
	_, err := buffer.ReadFrom(r)
	return buffer.Bytes(), err
}

// decodeResponse decodes a JSON response into out.
func decodeResponse(body []byte, out any) error {
	if batch, ok := out.(*wire.BatchEncryptResponse); ok {
		if decoded, ok := decodeCiphertexts(body); ok {
			*batch = decoded
			return nil
		}
	}
	if len(body) >= largeMessageBytes && decodeMessage(body, out) {
		return nil
	}
	return json.Unmarshal(body, out)
}

// decodeCiphertexts is a fast path for a batch encrypt response in which every item succeeded. For such a response,
// encoding/json takes more CPU time than the node needs to encrypt and audit the items. decodeCiphertexts accepts only
// the exact layout that a node writes, and returns false for anything else, including other valid JSON.
func decodeCiphertexts(body []byte) (resp wire.BatchEncryptResponse, ok bool) {
	rest, ok := bytes.CutPrefix(body, []byte(resultsStart))
	if !ok {
		return resp, false
	}
	results := make([]wire.BatchEncryptResult, 0, bytes.Count(rest, []byte("{")))
	var result wire.BatchEncryptResult
	var end []byte // the text after the previous ciphertext, which the items of a batch usually share
	for more := true; more; rest, more = bytes.CutPrefix(rest[len(end):], []byte(",")) {
		result.Ciphertext, rest, ok = cutBase64(rest, ciphertextStart)
		if !ok {
			return resp, false
		}
		if end == nil || !bytes.HasPrefix(rest, end) {
			match := ciphertextEnd.FindSubmatch(rest)
			if match == nil {
				return resp, false
			}
			end = match[0]
			result.Algorithm, result.KeyID, result.Format = string(match[1]), string(match[2]), int(match[3][0]-'0')
		}
		results = append(results, result)
	}
	// Decode the counts and warnings from a response without items.
	if !bytes.HasPrefix(rest, []byte("]")) || json.Unmarshal(append([]byte(resultsStart), rest...), &resp) != nil {
		return resp, false
	}
	resp.Results = results
	return resp, true
}

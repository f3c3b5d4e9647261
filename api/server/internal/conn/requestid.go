package conn

import (
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"strconv"
	"sync/atomic"

	"cryptoserve/api/requestid"
)

// RequestIDs generates request IDs that are unique across processes. An ID is a prefix of 8 random bytes in hex, a
// hyphen and a counter. The prefix is generated once, so no request has to read random bytes.
type RequestIDs struct {
	prefix string
	count  *atomic.Uint64
}

// NewRequestIDs returns a generator with a random prefix.
func NewRequestIDs() RequestIDs {
	var b [8]byte
	rand.Read(b[:])
	return RequestIDs{prefix: hex.EncodeToString(b[:]) + "-", count: new(atomic.Uint64)}
}

// Next returns a new ID.
func (ids RequestIDs) Next() string {
	b := make([]byte, 0, 40)
	b = append(b, ids.prefix...)
	return string(strconv.AppendUint(b, ids.count.Add(1), 10))
}

// For returns the ID for a request. It uses the client's X-Request-Id header if the value is well-formed and does not
// look like a credential, and generates a new ID otherwise.
func (ids RequestIDs) For(r *http.Request) string {
	if v := r.Header["X-Request-Id"]; len(v) == 1 && requestid.Valid(v[0]) {
		return v[0]
	}
	return ids.Next()
}

package apitest

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"testing"
)

// shared holds the OpenAPI document for all transports. It is loaded once, because loading it and compiling its schemas
// takes longer than most tests do.
var shared struct {
	mu       sync.Mutex // held while the document is used
	document *Document
}

// Transport validates every response against the OpenAPI document. It is safe for concurrent use.
type Transport struct {
	tb   testing.TB
	next http.RoundTripper
}

// NewTransport returns a Transport that wraps next. A response that violates the document fails the test.
func NewTransport(tb testing.TB, next http.RoundTripper) *Transport {
	tb.Helper()
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if shared.document == nil {
		d, err := Load()
		if err != nil {
			tb.Fatal(err)
		}
		shared.document = d
	}
	return &Transport{tb: tb, next: next}
}

// RoundTrip forwards the request and validates the response.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(resp.Body)
	if closeErr := resp.Body.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	if r.Method == http.MethodHead {
		return resp, nil // HEAD is documented as GET and has no body
	}
	header := resp.Header.Clone()
	for name, values := range resp.Trailer {
		header[name] = append(header[name], values...)
	}
	shared.mu.Lock()
	err = shared.document.CheckAnswer(r.Method, r.URL.Path, resp.StatusCode, header, body)
	shared.mu.Unlock()
	if err != nil {
		t.tb.Errorf("response does not match the OpenAPI document: %v", err)
	}
	return resp, nil
}

// CloseIdleConnections forwards the call if the wrapped transport supports it.
func (t *Transport) CloseIdleConnections() {
	if c, ok := t.next.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

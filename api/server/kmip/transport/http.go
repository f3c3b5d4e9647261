package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"

	"cryptoserve/api/server/internal/conn"
)

// The HTTPS profile sends each TTLV message as the body of a POST request (KMIP Profiles 1.4 section 5.2).
const (
	httpPath      = "/kmip"
	httpMediaType = "application/octet-stream"
)

// startsHTTP reports whether a byte starts an HTTP method. No method starts with 'B', as every TTLV tag does.
func startsHTTP(first byte) bool { return first > requestStart[0] && first <= 'Z' }

// httpProfile reads the HTTP/1 requests of one connection.
type httpProfile struct {
	limit   io.LimitedReader
	reader  *bufio.Reader
	body    io.Reader // of the current request
	closing bool      // the current request is the last one
}

func newHTTPProfile(r io.Reader) *httpProfile {
	p := &httpProfile{limit: io.LimitedReader{R: r, N: conn.DefaultHeaderBytes}}
	p.reader = bufio.NewReader(&p.limit)
	return p
}

// httpError is an HTTP request that does not follow the profile.
type httpError struct{ status int }

const httpUsage = "send KMIP requests in the TTLV encoding, either directly or with POST " + httpPath +
	" and Content-Type: " + httpMediaType

func (e *httpError) Error() string { return http.StatusText(e.status) + ": " + httpUsage }
func (e *httpError) Unwrap() error { return malformed("%s", e.Error()) }

func (e *httpError) response() []byte {
	text := e.Error() + "\n"
	return fmt.Appendf(nil, "HTTP/1.1 %d %s\r\nAllow: POST\r\nConnection: close\r\nContent-Type: text/plain\r\n"+
		"Content-Length: %d\r\n\r\n%s", e.status, http.StatusText(e.status), len(text), text)
}

// readRequest reads the headers of a request and returns its body. It writes "100 Continue" to w if the client waits
// for that.
func (p *httpProfile) readRequest(w io.Writer) (io.Reader, error) {
	r, err := http.ReadRequest(p.reader)
	if err != nil {
		return nil, &httpError{http.StatusBadRequest}
	}
	// Requiring this media type also prevents CSRF, because a browser does not send it across sites without a preflight.
	switch mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); {
	case r.URL.Path != httpPath:
		return nil, &httpError{http.StatusNotFound}
	case r.Method != http.MethodPost:
		return nil, &httpError{http.StatusMethodNotAllowed}
	case mediaType != httpMediaType:
		return nil, &httpError{http.StatusUnsupportedMediaType}
	}
	p.limit.N = 2 * maxMessageBytes // leaves room for chunked encoding
	p.body, p.closing = r.Body, r.Close || !r.ProtoAtLeast(1, 1)
	if strings.EqualFold(r.Header.Get("Expect"), "100-continue") {
		_, err = io.WriteString(w, "HTTP/1.1 100 Continue\r\n\r\n")
	}
	return p.body, err
}

// checkEnd verifies that the body ends after the message, and prepares for the next request.
func (p *httpProfile) checkEnd() error {
	n, err := io.ReadFull(p.body, make([]byte, 1))
	p.limit.N = conn.DefaultHeaderBytes
	switch {
	case n > 0:
		return malformed("the request body continues after the message; send one message per HTTP request")
	case !errors.Is(err, io.EOF):
		return readError(err)
	}
	return nil
}

// httpResponse returns the HTTP response that carries a message. KMIP errors also have the status 200.
func httpResponse(message []byte, keepOpen bool) []byte {
	connection := "close"
	if keepOpen {
		connection = "keep-alive"
	}
	return append(fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Length: %d\r\nCache-Control: no-cache, no-store\r\n"+
		"Connection: %s\r\n\r\n", httpMediaType, len(message), connection), message...)
}

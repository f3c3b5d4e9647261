package transport

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"

	"cryptoserve/engine/fault"
)

// startsTLS waits for the first byte of a connection. If that starts a GET or HEAD request, it responds with the CRL
// and returns false. Clients fetch a CRL without TLS, which would need the CRL in turn (RFC 5280 section 8).
func (s *session) startsTLS(ctx context.Context, c *limitedConn) bool {
	if s.server.config.CRL == nil {
		return true
	}
	defer context.AfterFunc(ctx, s.interrupt)()
	first := make([]byte, 1)
	if _, err := io.ReadFull(c, first); err != nil {
		return false // a TCP health check
	}
	if c.unread = first; first[0] != 'G' && first[0] != 'H' {
		return true
	}
	r, err := http.ReadRequest(bufio.NewReader(c))
	if err != nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		s.server.rejected(handshakeFailed, s.client.Address, malformed("the client sent neither TLS nor a CRL request"))
		return false
	}
	_, _ = c.Write(s.server.crlResponse(r)) // the connection closes either way
	return false
}

func (s *Server) crlResponse(r *http.Request) []byte {
	status, mediaType := http.StatusOK, "application/pkix-crl" // RFC 2585 section 4.2
	body, err := s.config.CRL(r.URL.Path)
	if err != nil {
		status, mediaType, body = http.StatusServiceUnavailable, "text/plain", []byte(err.Error()+"\n")
		if fault.Of(err) == fault.NotFound {
			status = http.StatusNotFound
		}
	}
	response := fmt.Appendf(nil, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %d\r\nCache-Control: no-cache\r\n"+
		"Connection: close\r\n\r\n", status, http.StatusText(status), mediaType, len(body))
	if r.Method == http.MethodHead {
		return response
	}
	return append(response, body...)
}

package api

import (
	"cmp"
	"net"
	"net/http"
	"slices"

	"github.com/realclientip/realclientip-go"
)

// forwardedFor is the header to which each proxy appends the address of its client.
const forwardedFor = "X-Forwarded-For"

// clientAddress returns the client's network address, which is normally the connection's remote address. If the
// connection comes from a trusted proxy, it returns the rightmost untrusted address in X-Forwarded-For instead. That
// header is ignored on all other connections.
func (s *Server) clientAddress(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	if len(s.config.Proxies) == 0 || len(r.Header[forwardedFor]) == 0 {
		return host
	}
	peer, err := realclientip.ParseIPAddr(host)
	if err != nil || !slices.ContainsFunc(s.config.Proxies, func(n net.IPNet) bool { return n.Contains(peer.IP) }) {
		return host
	}
	return cmp.Or(s.forwarded.ClientIP(r.Header, ""), host)
}

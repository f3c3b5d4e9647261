package api

import (
	"cmp"
	"net"
	"net/http"
	"slices"

	"github.com/realclientip/realclientip-go"
)

// forwardedFor is the header in which proxies say whom they speak for, each at the end of the list.
const forwardedFor = "X-Forwarded-For"

// clientAddress returns the network address of the client: of the peer of the connection, or, if that is a proxy that
// the configuration names, the last address before the proxies. What others say in the header is ignored.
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

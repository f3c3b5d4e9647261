package server

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/realclientip/realclientip-go"

	"cryptoserve/api/server/internal/conn"
)

const (
	// forwardedFor is the header to which each proxy appends the address of its client.
	forwardedFor = "X-Forwarded-For"
	// forwardedHost is the header in which a proxy passes on the Host header of its client.
	forwardedHost = "X-Forwarded-Host"
)

// trustedProxies describes the TLS-terminating proxies whose forwarding headers the server trusts.
type trustedProxies struct {
	networks []net.IPNet
	strategy realclientip.RightmostTrustedRangeStrategy
}

// SetProxies replaces Config.Proxies for all later requests.
func (s *Server) SetProxies(networks []net.IPNet) error {
	strategy, err := realclientip.NewRightmostTrustedRangeStrategy(forwardedFor, networks)
	if err != nil {
		return fmt.Errorf("api: %w", err)
	}
	s.proxies.Store(&trustedProxies{networks, strategy})
	return nil
}

// sent reports whether one of the proxies wrote the request's headers. That is never assumed after a PROXY protocol
// header, because a passthrough proxy relays the client's own HTTP headers.
func (p *trustedProxies) sent(r *http.Request) bool {
	if len(p.networks) == 0 {
		return false
	}
	peer, err := realclientip.ParseIPAddr(r.RemoteAddr)
	return err == nil && slices.ContainsFunc(p.networks, func(n net.IPNet) bool { return n.Contains(peer.IP) }) &&
		!conn.FromContext(r.Context()).Proxied()
}

// clientAddress returns the client's network address, which is normally the connection's remote address or the one in
// its PROXY protocol header. If the request comes from a trusted proxy, it returns the rightmost untrusted address in
// X-Forwarded-For instead. That header is ignored on all other connections.
func (s *Server) clientAddress(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	if p := s.proxies.Load(); len(r.Header[forwardedFor]) > 0 && p.sent(r) {
		return cmp.Or(p.strategy.ClientIP(r.Header, ""), host)
	}
	return host
}

// publicHost returns the host and port in the client's URL. A trusted proxy may have replaced the Host header with the
// node's address, or removed its port. Its clients are therefore assumed to use Config.BaseURL, unless X-Forwarded-Host
// has another hostname.
func (s *Server) publicHost(r *http.Request) string {
	if !s.proxies.Load().sent(r) {
		return r.Host
	}
	first, _, _ := strings.Cut(r.Header.Get(forwardedHost), ",")
	forwarded, err := url.Parse("https://" + strings.TrimSpace(first))
	if err != nil {
		forwarded = new(url.URL)
	}
	base, err := url.Parse(cmp.Or(s.passkeyOrigin(), s.signIn.Load().BaseURL))
	if err == nil && base.Host != "" && (forwarded.Host == "" || strings.EqualFold(forwarded.Hostname(), base.Hostname())) {
		return base.Host
	}
	return cmp.Or(forwarded.Host, r.Host)
}

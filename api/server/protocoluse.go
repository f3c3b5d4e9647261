package server

import (
	"crypto/tls"
	"sync/atomic"
	"time"
)

// Protocol is a way to call the node that a setting can disable.
type Protocol int

// The protocols whose use a Server counts.
const (
	ProtocolVault Protocol = iota
	ProtocolKMIP
	ProtocolKMIPLegacyTLS
	ProtocolTLS12
	ProtocolClientCertificates
	protocolCount
)

// useCounter counts the authenticated requests of one Protocol. Audit records do not name the protocol.
type useCounter struct {
	requests atomic.Uint64
	last     atomic.Int64 // Unix seconds
}

// ProtocolUse returns the number of authenticated requests since the server started, and the time of the last one.
func (s *Server) ProtocolUse(p Protocol) (requests uint64, last time.Time) {
	counter := &s.protocolUse[p]
	return counter.requests.Load(), time.Unix(counter.last.Load(), 0)
}

func (s *Server) countUse(p Protocol, at time.Time) {
	counter := &s.protocolUse[p]
	counter.last.Store(at.Unix())
	counter.requests.Add(1)
}

// countProtocols implements applicant.
func (x *exchange) countProtocols() {
	if x.route.vault {
		x.server.countUse(ProtocolVault, x.call.Start)
	}
	if x.r.TLS != nil && x.r.TLS.Version == tls.VersionTLS12 {
		x.server.countUse(ProtocolTLS12, x.call.Start)
	}
	if x.hasClientCertificate() {
		x.server.countUse(ProtocolClientCertificates, x.call.Start)
	}
}

// countProtocols implements applicant.
func (it *kmipItem) countProtocols() {
	it.port.server.countUse(ProtocolKMIP, it.call.Start)
	if it.client.LegacyTLS {
		it.port.server.countUse(ProtocolKMIPLegacyTLS, it.call.Start)
	}
}

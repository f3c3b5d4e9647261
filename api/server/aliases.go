package server

import (
	"context"
	"crypto/tls"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"slices"

	"cryptoserve/api/server/bootstrap"
	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
	"cryptoserve/engine/access/quota"
)

// This file re-exports types and functions of the subpackages, so that callers need to import only package server.

type (
	// Engine is the type of Config.Engine.
	Engine = *engine.Engine
	// Closed is the limited API server that a node runs while it is unprovisioned or sealed. See bootstrap.Server.
	Closed = bootstrap.Server
	// ClosedConfig configures a Closed server. See bootstrap.Config.
	ClosedConfig = bootstrap.Config
	// Setup provisions a node. See bootstrap.Setup.
	Setup = bootstrap.Setup
	// SetupCode is the secret with which a host's administrator authenticates to a Closed server. See
	// bootstrap.SetupCode.
	SetupCode = bootstrap.SetupCode
	// ProxyProtocol holds the addresses that may send a PROXY protocol header. See conn.ProxyProtocol.
	ProxyProtocol = conn.ProxyProtocol
)

// NewProxyProtocol returns a ProxyProtocol that accepts headers from senders and logs rejected headers.
func NewProxyProtocol(senders []net.IPNet, log *slog.Logger) *ProxyProtocol {
	return conn.NewProxyProtocol(senders, log)
}

// NewClosed returns a server for an unprovisioned or sealed node. The server does not listen until Serve is called.
func NewClosed(config ClosedConfig) (*Closed, error) { return bootstrap.New(config) }

// SetupAddress returns the address of this host that a setup request reached. See bootstrap.LocalAddress.
func SetupAddress(ctx context.Context) netip.Addr { return bootstrap.LocalAddress(ctx) }

// Readable returns a random 100-bit secret that is easy to read and type: four groups of five letters and digits.
func Readable() string { return bootstrap.Readable() }

// Bounded wraps l to limit the number of open connections. The node uses it for servers other than the API server.
func Bounded(l net.Listener, connections int) net.Listener {
	return conn.NewListener(l, quota.NewPool(quota.Connections().WithCapacity(int64(connections))), nil, func(error) {})
}

// TLSConfig returns the TLS settings of the API: TLS 1.3, HTTP/2 and HTTP/1.1. With allow12 it also accepts TLS 1.2
// with forward secrecy and an AEAD. With clientCertificates it requests, but does not require, a client certificate.
func TLSConfig(
	allow12, clientCertificates bool, getCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error),
) *tls.Config {
	return conn.TLSConfig(allow12, clientCertificates, getCertificate)
}

// ServerLog returns an error log for an http.Server. It logs failed TLS handshakes at debug level.
func ServerLog(l *slog.Logger) *log.Logger { return conn.ServerLog(l) }

// ProblemOf returns the problem document that the API would send for err. HTTP handlers outside this package use it.
func ProblemOf(err error) wire.Problem { return problem.Of(err) }

// ProblemCodes returns every code that a problem document can have.
func ProblemCodes() []string { return slices.Clone(problem.Codes()) }

// Package tlscheck finds the TLS peers that a node could not talk to in FIPS mode.
//
// Go applies its FIPS restrictions to a whole process and does not export them, so this package describes them: the
// approved key exchanges and cipher suites of SP 800-52r2, Extended Master Secret for TLS 1.2 (FIPS 140-3 IG D.Q), and
// certificate keys of at least 112-bit strength. A test compares the description with crypto/tls.
package tlscheck

import (
	"context"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"

	ber "github.com/go-asn1-ber/asn1-ber"

	"cryptoserve/engine/crypto/strength"
)

var (
	approvedCurves = []tls.CurveID{
		tls.X25519MLKEM768, tls.SecP256r1MLKEM768, tls.SecP384r1MLKEM1024, tls.CurveP256, tls.CurveP384, tls.CurveP521,
	}
	approvedSuites12 = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	}
	approvedSuites13 = []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384}
)

// Problem is why a peer fails in FIPS mode, and what to change on the peer. The zero value means that it works.
type Problem struct{ What, Fix string }

var (
	noEMS = Problem{
		"it uses TLS 1.2 without Extended Master Secret",
		"enable TLS 1.3 or Extended Master Secret (RFC 7627) on it, or put a TLS proxy that has them next to it",
	}
	noAlgorithms = Problem{
		"it supports no approved key exchange or cipher suite", "enable ECDHE with P-256 and AES-GCM on it",
	}
	weakCertificate = Problem{
		"its certificate chain has a key that is not approved",
		"issue every certificate in the chain with an RSA key of at least 2048 bits, or a P-256, P-384 or P-521 key",
	}
)

// Endpoint is a TLS server that the node connects to.
type Endpoint struct {
	Name    string // the setting that configures it
	Address string // host:port
	// Config returns the node's TLS settings for the server.
	Config func() (*tls.Config, error)
	// HTTP means that the environment's proxy settings apply, and LDAP that the connection begins with StartTLS.
	HTTP, LDAP bool
}

// Probe performs a TLS handshake with approved algorithms only and sends no application data. An error means that the
// result is unknown.
func Probe(ctx context.Context, e *Endpoint) (Problem, error) {
	config, err := e.Config()
	if err != nil {
		return Problem{}, err
	}
	restricted := config.Clone()
	restricted.CurvePreferences, restricted.CipherSuites = approvedCurves, approvedSuites12
	state, err := handshake(ctx, e, restricted)
	if err != nil {
		if _, err := handshake(ctx, e, config); err != nil {
			return Problem{}, err
		}
		return noAlgorithms, nil
	}
	// crypto/tls exports keying material from TLS 1.2 only with Extended Master Secret.
	if _, err := state.ExportKeyingMaterial("EXPERIMENTAL probe", nil, 1); err != nil {
		return noEMS, nil
	}
	if !slices.ContainsFunc(state.VerifiedChains, func(chain []*x509.Certificate) bool { return !slices.ContainsFunc(chain, weakKey) }) {
		return weakCertificate, nil
	}
	if state.Version == tls.VersionTLS13 && !slices.Contains(approvedSuites13, state.CipherSuite) {
		// crypto/tls cannot be told to leave out a TLS 1.3 cipher suite.
		return Problem{}, errors.New("it chose ChaCha20-Poly1305, so its support for AES-GCM is unknown; make it prefer AES-GCM")
	}
	return Problem{}, nil
}

func weakKey(c *x509.Certificate) bool {
	switch key := c.PublicKey.(type) {
	case *rsa.PublicKey:
		return key.N.BitLen() < strength.MinRSABits
	case *ecdsa.PublicKey:
		return key.Params().BitSize < 256
	default:
		return false
	}
}

func handshake(ctx context.Context, e *Endpoint, config *tls.Config) (*tls.ConnectionState, error) {
	// An http.Transport knows how to reach a server through a proxy, and can connect without sending a request.
	transport := &http.Transport{TLSClientConfig: config}
	if e.HTTP {
		transport.Proxy = http.ProxyFromEnvironment
	}
	if e.LDAP {
		transport.DialContext = dialStartTLS
	}
	var state tls.ConnectionState
	trace := &httptrace.ClientTrace{TLSHandshakeDone: func(s tls.ConnectionState, _ error) { state = s }}
	conn, err := transport.NewClientConn(httptrace.WithClientTrace(ctx, trace), "https", e.Address)
	if err != nil {
		return nil, err
	}
	_ = conn.Close() // the handshake is all that matters
	return &state, nil
}

// dialStartTLS connects to an LDAP server and requests TLS (RFC 4511 section 4.14). If the server declines, the
// handshake fails.
func dialStartTLS(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	const extendedRequest, startTLS = 23, "1.3.6.1.4.1.1466.20037"
	request := ber.Encode(ber.ClassApplication, ber.TypeConstructed, extendedRequest, nil, "")
	request.AppendChild(ber.NewString(ber.ClassContext, ber.TypePrimitive, 0, startTLS, ""))
	message := ber.NewSequence("")
	message.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, 1, ""))
	message.AppendChild(request)
	if _, err = conn.Write(message.Bytes()); err == nil {
		_, err = ber.ReadPacket(io.LimitReader(conn, 4<<10))
	}
	if err != nil {
		_ = conn.Close() // err says why
		return nil, fmt.Errorf("StartTLS: %w", err)
	}
	return conn, nil
}

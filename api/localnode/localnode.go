// Package localnode connects a command to the node on its own host, using the setup.json that the node writes.
//
// The connection goes straight to the node's listener: it uses no proxy, no DNS and none of the configured names. The
// node is authenticated by the certificate in setup.json, which only root and the service account can write.
package localnode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"time"

	"cryptoserve/api/wire"
)

// serverName is the TLS server name for local connections. It is a reserved name (RFC 6761), so no certificate from an
// organization's CA covers it. The node therefore presents its own certificate, which the client verifies against
// setup.json.
const serverName = "local-node.invalid"

const connectTimeout = 3 * time.Second

// Address returns the address that a client on the same host dials to reach the given listen address.
func Address(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port) // Go's wildcard listeners always include IPv4
	}
	return listen
}

// Dial opens an authenticated connection to the node.
func Dial(ctx context.Context, access *wire.SetupAccess) (net.Conn, error) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(access.Certificate))
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: serverName,
		InsecureSkipVerify: true, // #nosec G402 -- VerifyConnection verifies the chain; only the name is not checked
		VerifyConnection: func(state tls.ConnectionState) error {
			if _, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots}); err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
			}
			return nil
		},
	}

	// The timeout covers only the TCP connection. The TLS handshake has none, because a node that is starting does not
	// respond until it is ready.
	plain, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", access.Address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close() // the handshake error is the cause
		return nil, err
	}
	return conn, nil
}

// Transport sends every HTTPS request to the node, whatever host its URL names.
func Transport(access *wire.SetupAccess) *http.Transport {
	return &http.Transport{
		DialTLSContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return Dial(ctx, access) },
		DisableCompression: true, IdleConnTimeout: time.Minute,
	}
}

package conn

import "crypto/tls"

// TLSConfig returns the TLS settings of the API: TLS 1.3 with HTTP/2 and HTTP/1.1, calling getCertificate for each
// handshake. With allow12 it also accepts TLS 1.2 with forward secrecy and an AEAD (RFC 9325 section 4.2).
//
// With clientCertificates it requests, but does not require, a client certificate. The handshake verifies only
// possession of the private key; auth.Verifier.Certificate authenticates the certificate on each request.
func TLSConfig(
	allow12, clientCertificates bool, getCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error),
) *tls.Config {
	c := &tls.Config{
		MinVersion:     tls.VersionTLS13,
		GetCertificate: getCertificate,
		NextProtos:     []string{"h2", "http/1.1"},
	}
	if clientCertificates {
		c.ClientAuth = tls.RequestClientCert
	}
	if allow12 {
		c.MinVersion = tls.VersionTLS12
		// This list applies to TLS 1.2 only. TLS 1.3 suites are not configurable and all use an AEAD.
		c.CipherSuites = []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
			tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
			tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
			tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
			tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
			tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		}
	}
	return c
}

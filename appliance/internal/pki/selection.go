package pki

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
)

// statusRequestExtension is the TLS extension that asks for a stapled OCSP response (RFC 6066, section 8).
const statusRequestExtension = 5

// DefaultCertificate selects the certificate for clients that send no server name (SNI). The zero value is DefaultAuto.
type DefaultCertificate string

// Values of DefaultCertificate.
const (
	DefaultAuto     DefaultCertificate = "auto"     // guess from the connection; see wantsExternal
	DefaultExternal DefaultCertificate = "external" // the certificate from an external CA, if there is a usable one
	DefaultCluster  DefaultCertificate = "cluster"  // the certificate that the node issued itself
)

// selects reports whether a client should get the certificate from an external CA rather than own.
func (d DefaultCertificate) selects(hello *tls.ClientHelloInfo, external, own *x509.Certificate) bool {
	if hello.ServerName == "" && (d == DefaultExternal || d == DefaultCluster) {
		return d == DefaultExternal
	}
	return wantsExternal(hello, external, own)
}

// wantsExternal reports whether a client should get the certificate from an external CA rather than own, the
// certificate that the node issued itself.
//
// A client that sends no server name (SNI) is either a proxy, which verifies a configured hostname against the external
// CA, or an HTTP client that connects by IP address. The latter can only succeed with a certificate for that address,
// so it keeps the node's own certificate if only that one has IP addresses to offer.
func wantsExternal(hello *tls.ClientHelloInfo, external, own *x509.Certificate) bool {
	if hello.ServerName != "" {
		return external.VerifyHostname(hello.ServerName) == nil
	}
	if hello.Conn != nil {
		if address, _, _ := net.SplitHostPort(hello.Conn.LocalAddr().String()); external.VerifyHostname(address) == nil {
			return true
		}
	}
	// Compare all addresses, because behind NAT the local address is not the one that the client dialed.
	onlyOwn := func(ip net.IP) bool { return !slices.ContainsFunc(external.IPAddresses, ip.Equal) }
	return !isHTTPClient(hello) || !slices.ContainsFunc(own.IPAddresses, onlyOwn)
}

// isHTTPClient distinguishes HTTP clients from proxies. Browsers, curl and Python offer ALPN, and Go and Java request
// OCSP stapling. By default, HAProxy and nginx do neither. The result only selects between two public certificates, so
// a client gains nothing by imitating the other kind.
func isHTTPClient(hello *tls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) > 0 || slices.Contains(hello.Extensions, statusRequestExtension)
}

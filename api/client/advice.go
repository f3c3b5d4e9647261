package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"cryptoserve/api/wire"
)

// SettingNames holds a program's names for its connection settings, such as "--server", "--ca" and "--timeout".
type SettingNames struct{ Server, CA, Timeout string }

// ConnectionAdvice returns the cause and the fix of a failed connection, a timeout or a response that a proxy altered.
// It returns "" for any other error. The text is for users, and can change. The Python SDK's advice.py distinguishes
// the same connection failures.
func ConnectionAdvice(err error, names SettingNames) string {
	if wraps[proxyError](err) {
		return "configure the proxy to pass on responses unchanged, or set " + names.Server + " to a node's own address"
	}
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return names.certificateAdvice(failed)
	}
	// A call that runs out of time between attempts also has the last attempt's error, which is the cause.
	if failed, ok := errors.AsType[*ConnectError](err); ok {
		return names.networkAdvice(failed)
	}

	hasOtherCause := wraps[*Error](err) || wraps[*SourceError](err)
	if errors.Is(err, context.DeadlineExceeded) && !hasOtherCause {
		return names.timeoutAdvice()
	}
	return ""
}

// TemporaryCertificate returns the certificate that failed verification in err, if it claims to be the temporary
// certificate of a sealed or unprovisioned node. Anyone can make that claim.
func TemporaryCertificate(err error) *x509.Certificate {
	failed, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(failed.UnverifiedCertificates) != 1 {
		return nil
	}

	if c := failed.UnverifiedCertificates[0]; c.Subject.CommonName == wire.TemporaryCertificateName {
		return c
	}
	return nil
}

func (n SettingNames) certificateAdvice(failed *tls.CertificateVerificationError) string {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](failed)
	// If it tried several CAs, crypto/x509 may report an expired one only in the message.
	mentionsValidity := strings.Contains(failed.Error(), "has expired or is not yet valid")

	switch {
	case TemporaryCertificate(failed) != nil:
		return "the node presents a temporary certificate, so it is sealed or not set up; run 'cryptoserve status' " +
			"on its host"
	case isInvalid && invalid.Reason == x509.Expired:
		return n.validityAdvice(validityProblem(invalid.Cert))
	case mentionsValidity:
		return n.validityAdvice("the CA certificate is outside its validity period")
	case wraps[x509.HostnameError](failed):
		return "the node's certificate is for other names; use one of them in " + n.Server
	case isInvalid:
		return "the node's certificate chain is not valid for this TLS server; have an operator replace it"
	default:
		return "the node's certificate is not from a trusted CA; set " + n.CA + " to the appliance's current CA file"
	}
}

func validityProblem(c *x509.Certificate) string {
	name := "the node's certificate"
	if c.IsCA {
		name = "the CA certificate"
	}

	if time.Now().Before(c.NotBefore) {
		return name + " is not valid yet"
	}
	return name + " has expired"
}

func (n SettingNames) validityAdvice(problem string) string {
	const fix = "check the clocks on this host and the node; if both are correct, the certificate must be replaced. " +
		"To get the current CA, have an operator run 'cryptoserved cluster ca --config FILE' on the node's host"
	return problem + " by this host's clock; " + fix + ", and set " + n.CA + " to the result"
}

func (n SettingNames) networkAdvice(failed *ConnectError) string {
	var step string
	if op, ok := errors.AsType[*net.OpError](failed); ok {
		step = op.Op
	}
	network, isNetwork := errors.AsType[net.Error](failed)
	timedOut := isNetwork && network.Timeout()

	switch {
	case step == "proxyconnect":
		return "the proxy is unreachable; check HTTPS_PROXY, or add the server to NO_PROXY"
	case wraps[*net.DNSError](failed):
		return "the hostname cannot be resolved; check " + n.Server + " and this host's DNS settings"
	case isRefused(failed):
		return "check " + n.Server + " and that the server is running, because nothing accepts connections on that port"
	case errors.Is(failed, http.ErrSchemeMismatch), wraps[tls.RecordHeaderError](failed):
		return "the port serves plain HTTP or another protocol instead of TLS; use the node's API port in " + n.Server
	case timedOut, stateAfter(failed) == nodeUnresponsive:
		return n.timeoutAdvice()
	case failed.Sent:
		return "the connection was interrupted; check the node's log, and any proxy in front of it"
	default:
		return "check " + n.Server + ", the network and that the server is running"
	}
}

func (n SettingNames) timeoutAdvice() string {
	return "the request timed out; check " + n.Server + " and any firewall, check the node with " +
		"'cryptoserve status', or increase " + n.Timeout
}

// isRefused reports whether a connection was refused. Windows has its own error number for that.
func isRefused(err error) bool {
	const wsaeConnRefused = syscall.Errno(10061)
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, wsaeConnRefused)
}

func wraps[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

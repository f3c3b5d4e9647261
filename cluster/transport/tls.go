package transport

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"time"
)

// ALPN protocols. An incompatible change to a protocol requires a new version number.
const (
	protoRaft = "cryptoserve-raft/1"
	protoNode = "cryptoserve-node/1"
	protoJoin = "cryptoserve-join/1"
)

// handshakeTimeout bounds the TLS handshake on both sides.
const handshakeTimeout = 5 * time.Second

// connectTimeout bounds the TCP connect. TCP retransmits after 1, 3 and 7 seconds, so a dial started during a network
// partition would otherwise keep waiting long after the partition has healed.
const connectTimeout = time.Second

// serverTLS holds the port's TLS configurations. Session tickets are disabled, so every connection is verified by a
// full handshake.
type serverTLS struct {
	choose, raft, node, join *tls.Config
}

func (t *Transport) newServerTLS() serverTLS {
	base := func(proto string) *tls.Config {
		return &tls.Config{
			MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, NextProtos: []string{proto}, SessionTicketsDisabled: true,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.nodeCertificate() },
		}
	}
	members := func(proto string) *tls.Config {
		c := base(proto)
		c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.certificate() }
		// Require only that a certificate is present; VerifyConnection checks its chain and the peer's membership.
		c.ClientAuth = tls.RequireAnyClientCert
		c.VerifyConnection = t.verifyPeer(x509.ExtKeyUsageClientAuth, "")
		return c
	}
	s := serverTLS{raft: members(protoRaft), node: members(protoNode), join: base(protoJoin)}
	s.choose = &tls.Config{
		MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetConfigForClient: t.forClient,
	}
	return s
}

// forClient selects the TLS configuration by ALPN protocol. The client must offer exactly one protocol. The join
// protocol requires no client certificate and the others do, so ALPN negotiation must not be able to choose between
// them.
func (t *Transport) forClient(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if len(hello.SupportedProtos) != 1 {
		return nil, errors.New("the client must offer exactly one ALPN protocol")
	}
	switch p := hello.SupportedProtos[0]; {
	case p == protoRaft && t.streams.Load() != nil:
		return t.tls.raft, nil
	case p == protoRaft:
		return nil, errors.New("this node is not running Raft")
	case p == protoNode:
		return t.tls.node, nil
	case p == protoJoin && t.join != nil:
		return t.tls.join, nil
	}
	return nil, errors.New("the client offered an unsupported ALPN protocol")
}

// clientTLS returns the TLS configuration for dialing a node. crypto/tls cannot match URI names, so VerifyConnection
// does all verification.
func (t *Transport) clientTLS(proto, node string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, NextProtos: []string{proto}, SessionTicketsDisabled: true,
		InsecureSkipVerify:   true, //nolint:gosec // VerifyConnection verifies chain, name and key
		VerifyConnection:     t.verifyPeer(x509.ExtKeyUsageServerAuth, node),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return t.certificate() },
	}
}

// certificate returns the certificate for a handshake with a member.
func (t *Transport) certificate() (*tls.Certificate, error) {
	if endorsed := t.graceCertificate(); endorsed != nil {
		return endorsed, nil
	}
	return t.nodeCertificate()
}

// nodeCertificate returns the certificate of the node key, with a nodeSigner.
func (t *Transport) nodeCertificate() (*tls.Certificate, error) {
	c, err := t.cfg.Certificate()
	if err == nil && (c == nil || len(c.Certificate) == 0) {
		err = errors.New("the node certificate has not been issued yet")
	}
	if err != nil {
		t.warnings.warn(msgOwnCertificateUnusable, slog.Any("error", err))
		return nil, err
	}
	key, ok := c.PrivateKey.(crypto.Signer)
	if !ok {
		err := errors.New("the node certificate's private key does not implement crypto.Signer")
		t.warnings.warn(msgOwnCertificateUnusable, slog.Any("error", err))
		return nil, err
	}
	watched := *c
	watched.PrivateKey = nodeSigner{key, t}
	return &watched, nil
}

// nodeSigner signs with the node key, and logs failures. It gives up on an HSM that hangs, so that the next handshake can
// use the grace key before the node has declared an outage.
type nodeSigner struct {
	crypto.Signer
	transport *Transport
}

var errSignatureHung = errors.New("the HSM did not sign with the node key in time")

// Sign signs a digest.
func (k nodeSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	var signature []byte
	result := make(chan error, 1)
	go func() {
		var err error
		signature, err = k.Signer.Sign(random, digest, opts)
		result <- err
	}()

	if err := k.await(result); err != nil {
		k.transport.warnings.warn(msgOwnCertificateUnusable, slog.Any("error", err))
		return nil, err
	}
	return signature, nil
}

func (k nodeSigner) await(result <-chan error) error {
	select {
	case err := <-result:
		return err
	case <-time.After(handshakeTimeout):
	}

	k.transport.hungSignatures.Add(1)
	go func() {
		<-result //nolint:errcheck // the handshake has already failed
		k.transport.hungSignatures.Add(-1)
	}()
	return errSignatureHung
}

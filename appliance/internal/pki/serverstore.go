package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// nodeCertificateFile holds the node certificate in DER, without its key. A browser's exception for an untrusted CA
// applies to one certificate, so a new one at each start would disconnect the open console pages.
const nodeCertificateFile = "api-node.der"

// readNodeCertificate returns the certificate of the previous run. The file is only a cache, so the result is nil if it
// is missing or damaged.
func readNodeCertificate(path string) *x509.Certificate {
	der, err := os.ReadFile(path)
	if err != nil {
		return nil
	}

	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil
	}
	return leaf
}

// saveNodeCertificate stores the node certificate for the next run. A failure does not affect this one.
func (c *ServerCertificates) saveNodeCertificate() {
	c.mu.Lock()
	defer c.mu.Unlock()

	leaf := c.node.Load().Leaf
	if leaf.Equal(readNodeCertificate(c.path)) {
		return
	}

	if err := atomicfile.Replace(c.path, leaf.Raw); err != nil {
		c.log.Warn("failed to save API certificate; the next start will issue a new one", "error", err)
	}
}

// nodeCertificate returns the current certificate or that of the previous run if one is reusable, or else a new one.
func (c *ServerCertificates) nodeCertificate(now time.Time) (*tls.Certificate, error) {
	if current := c.node.Load(); current != nil && c.isReusable(current.Leaf, now) {
		return current, nil
	}

	if leaf := c.previous; leaf != nil && c.isReusable(leaf, now) {
		return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: c.nodeKey, Leaf: leaf}, nil
	}

	return c.issueLeaf(c.nodeKey, now, nodeLifetime)
}

// isReusable reports whether a certificate is not due for renewal, and the current CA has issued it for this node's ID,
// key and names.
func (c *ServerCertificates) isReusable(leaf *x509.Certificate, now time.Time) bool {
	if isDue(leaf, now, nodeRenewal) {
		return false
	}

	key, err := x509.MarshalPKIXPublicKey(c.nodeKey.Public())
	if err != nil {
		return false
	}
	sameNode := leaf.Subject.CommonName == c.nodeID && bytes.Equal(leaf.RawSubjectPublicKeyInfo, key)

	var wanted x509.Certificate
	wanted.DNSNames, wanted.IPAddresses = splitNames(c.names)
	sameNames := slices.Equal(namesOf(leaf), namesOf(&wanted))

	ca := c.currentIssuer().certificate
	sameCA := bytes.Equal(leaf.RawIssuer, ca.RawSubject) && leaf.CheckSignatureFrom(ca) == nil

	return sameNode && sameNames && sameCA
}

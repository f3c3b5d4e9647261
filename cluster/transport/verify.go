package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"time"
)

// maxNodeIDBytes limits the node ID in a certificate.
const maxNodeIDBytes = 128

// validID reports whether a cluster or node ID can be used unescaped in a URI and an address.
func validID(id string) bool {
	if id == "" || len(id) > maxNodeIDBytes {
		return false
	}
	for _, c := range []byte(id) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_', c == '-', c == '.':
		default:
			return false
		}
	}
	return true
}

// verifyIssued verifies that leaf was issued by ca for usage and is valid at now, and returns its node ID. An empty
// clusterID accepts any cluster. It does not check membership.
func verifyIssued(leaf, ca *x509.Certificate, usage x509.ExtKeyUsage, clusterID string, now time.Time) (nodeID string, err error) {
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	if leaf.IsCA {
		return "", rejectCertificate("", "the peer presented a CA certificate instead of a node certificate")
	}
	// No intermediates: the CA must have signed the leaf directly.
	_, err = leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	switch {
	case err == nil:
	case !validAt(leaf, now):
		return "", rejectValidity("", leaf, now)
	default:
		return "", rejectCertificate("", "the certificate was not issued by this cluster's CA: %v", err)
	}
	if len(leaf.URIs) != 1 {
		return "", rejectCertificate("", "the certificate has %d URIs, but a node certificate has exactly one", len(leaf.URIs))
	}
	u := leaf.URIs[0]
	nodeID = nodeOf(leaf)
	if clusterID == "" {
		clusterID = u.Host
	}
	// Rebuild and compare the URI to exclude user info, queries and escapes.
	if !validID(nodeID) || !validID(clusterID) || u.String() != NodeURI(clusterID, nodeID).String() {
		return "", rejectCertificate("", "the certificate names %q, which is not a node of cluster %s", u.String(), clusterID)
	}
	return nodeID, nil
}

// nodeOf returns the node ID in a certificate. It is untrusted until verifyIssued succeeds.
func nodeOf(leaf *x509.Certificate) string {
	if len(leaf.URIs) != 1 {
		return ""
	}
	return strings.TrimPrefix(leaf.URIs[0].Path, "/")
}

// verifyMember verifies that a certificate belongs to a current member and returns its ID. It runs in every handshake,
// on both sides, and in Recheck. verifyStillMember is the cheaper per-call check.
func (t *Transport) verifyMember(leaf *x509.Certificate, usage x509.ExtKeyUsage) (nodeID string, err error) {
	ca := t.cfg.Authority()
	if ca == nil {
		return "", rejectCertificate("", "this node does not have the cluster CA certificate yet")
	}
	nodeID, err = verifyIssued(leaf, ca, usage, t.cfg.ClusterID, t.cfg.now())
	if err != nil {
		return "", err
	}
	if nodeID == t.cfg.NodeID {
		return "", rejectCertificate(nodeID, "the peer's certificate has the same node ID as this node")
	}
	key, ok := t.cfg.Member(nodeID)
	if !ok {
		t.reportUnknownNode(nodeID)
		return "", rejectCertificate(nodeID, "node %s is not a member", nodeID)
	}
	if !t.identifies(KeyHash(leaf), nodeID, key) {
		return "", rejectCertificate(nodeID, "the certificate of node %s does not match its registered key or a current endorsement", nodeID)
	}
	return nodeID, nil
}

// verifyPeer returns the VerifyConnection function for a handshake. expected is the dialed node, or empty on the server
// side.
func (t *Transport) verifyPeer(usage x509.ExtKeyUsage, expected string) func(tls.ConnectionState) error {
	return func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) == 0 {
			return rejectCertificate("", "the peer presented no certificate")
		}
		nodeID, err := t.verifyMember(cs.PeerCertificates[0], usage)
		if err != nil {
			return err
		}
		if expected != "" && nodeID != expected {
			return rejectCertificate(nodeID, "connected to node %s, but expected node %s at this address", nodeID, expected)
		}
		return nil
	}
}

// verifyStillMember checks that a connection's peer is still a member with the same key and that its certificate is
// within its validity period. It needs no signature verification.
//
// If the certificate is not, this node's clock may have jumped, so every connection with such a certificate is closed.
// Otherwise a leader would reject all lease renewals while its Raft heartbeats prevented an election.
func (t *Transport) verifyStillMember(c *memberConn) error {
	now := t.cfg.now()
	key, ok := t.cfg.Member(c.node)
	switch {
	case !ok:
		return rejectCertificate(c.node, "node %s is no longer a member", c.node)
	case !t.identifies(c.key, c.node, key):
		return rejectCertificate(c.node, "the certificate of node %s does not match its registered key or a current endorsement", c.node)
	case !validAt(c.leaf, now):
		t.conns.closeIf(func(other *memberConn) bool { return !validAt(other.leaf, now) })
		return rejectValidity(c.node, c.leaf, now)
	}
	return nil
}

func validAt(leaf *x509.Certificate, now time.Time) bool {
	return !now.Before(leaf.NotBefore) && !now.After(leaf.NotAfter)
}

func rejectValidity(node string, leaf *x509.Certificate, now time.Time) error {
	reason := fmt.Sprintf("the certificate is valid from %s to %s, but this node's time is %s; check the clocks of both nodes",
		leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	return &certificateError{reason: reason, node: node, outsideValidity: true, postdated: now.Before(leaf.NotBefore)}
}

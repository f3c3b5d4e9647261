package wire

import "strings"

// ClusterCADigest is the CertificateChain.Digest of the certificates that the cluster CA issues.
const ClusterCADigest = "cluster-ca"

// Summary describes the chain in one line. The receiver may be nil.
func (c *CertificateChain) Summary() string {
	switch {
	case c == nil:
		return ""
	case c.Digest == ClusterCADigest:
		return "issued by the cluster CA"
	case c.Issuer == "":
		return "unknown or unusable certificate"
	default:
		return "issued by " + c.Issuer + " for " + strings.Join(c.Names, ", ") + ", valid until " + c.NotAfter
	}
}

// Review returns what an operator must know before installing the chain.
func (c *CertificateChain) Review() []string {
	lines := []string{c.Summary()}
	if c.Root != "" {
		lines = append(lines, "clients must trust "+c.Root+" first, or they can no longer connect to the node")
	}
	return append(lines, c.Warnings...)
}

package nodes

import (
	"strings"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// ClusterCADigest stands for the API certificates that the cluster CA issues, in place of a chain's digest.
const ClusterCADigest = "cluster-ca"

// Values of CertificateCall.Action.
const (
	ReadCertificate    = "read"
	CheckCertificate   = "check"
	RequestCertificate = "request"
	StageCertificate   = "stage" // store the chain for a second approver
	InstallCertificate = "install"
)

// CertificateCall asks a node for a step of the procedure for an API certificate from an external CA. Peers exchange
// it, and the types below, as JSON.
type CertificateCall struct {
	Action string `json:"action"`
	By     string `json:"by,omitempty"` // the user's ID
	// Chain and Root hold certificates in PEM. Without Chain, Digest selects one that the node has stored.
	Chain string `json:"chain,omitempty"`
	Root  string `json:"root,omitempty"`
	// Digest, if set, must be the digest of the chain.
	Digest string `json:"digest,omitempty"`
}

// Writes reports whether the call changes the node's files.
func (c *CertificateCall) Writes() bool {
	return c.Action != ReadCertificate && c.Action != CheckCertificate
}

// CertificateChain describes an API certificate and its issuers.
type CertificateChain struct {
	Digest   string    `json:"digest"` // SHA-256 of the certificates, or ClusterCADigest
	Issuer   string    `json:"issuer,omitempty"`
	Root     string    `json:"root,omitempty"` // the CA that clients must trust
	Names    []string  `json:"names,omitempty"`
	NotAfter time.Time `json:"not_after,omitzero"` // the first expiry in the chain
	Warnings []string  `json:"warnings,omitempty"`
}

// CertificateState is a node's response to a CertificateCall.
type CertificateState struct {
	// Obstacle is why the node has no signing request, with the fix.
	Obstacle  string `json:"obstacle,omitempty"`
	Request   string `json:"request,omitempty"`   // the signing request in PEM
	Requested bool   `json:"requested,omitempty"` // an operator has fetched it since the last installation

	Installed *CertificateChain `json:"installed,omitempty"` // nil if the configuration names a certificate file
	Previous  *CertificateChain `json:"previous,omitempty"`
	Staged    *CertificateChain `json:"staged,omitempty"`
	Checked   *CertificateChain `json:"checked,omitempty"` // the chain that the call names
}

const certificateRequestPrefix = "certificate_"

// CertificateRequestID returns the ID under which operators consent to one chain on one node.
func CertificateRequestID(node, digest string) string {
	return certificateRequestPrefix + digest + "_" + node
}

// CertificateConsent is an operator's consent to installing a chain on a node.
type CertificateConsent struct {
	entity.Consent
	Node, Digest string
}

// CertificateConsents returns the open consents to certificate changes, oldest first.
func CertificateConsents(view usecase.View, now int64) (list []CertificateConsent) {
	cluster := view.Cluster()
	if cluster == nil {
		return nil
	}
	for _, c := range cluster.Consents {
		if rest, ok := strings.CutPrefix(c.Request, certificateRequestPrefix); ok && c.Open(now) {
			digest, node, _ := strings.Cut(rest, "_")
			list = append(list, CertificateConsent{c, node, digest})
		}
	}
	return list
}

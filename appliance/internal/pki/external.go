package pki

import (
	"cmp"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/certfile"
)

// externalExpiryNotice is how far in advance the node warns that a certificate from an external CA will expire. The
// warning period is capped at a quarter of the certificate's lifetime.
const externalExpiryNotice = 30 * 24 * time.Hour

// externalCertificate is an API certificate from an external CA. It is served for the names that it covers. For other
// names, and after it expires, the node serves its own certificate.
type externalCertificate struct {
	nodeKey crypto.Signer
	log     *slog.Logger

	mu       sync.Mutex // serializes reloads
	files    Files
	checksum [sha256.Size]byte               // hash of the files when they were last read
	loaded   atomic.Pointer[keyPair]         // nil for none
	current  atomic.Pointer[tls.Certificate] // the loaded key pair as it is served; nil for none
	rejected atomic.Bool                     // the current files are unusable or have an invalid chain

	byDefault atomic.Pointer[DefaultCertificate] // nil means DefaultAuto
}

// use switches to a key pair, which may be nil.
func (c *externalCertificate) use(next *keyPair) {
	c.loaded.Store(next)
	if next == nil {
		c.current.Store(nil)
		return
	}
	c.current.Store(next.chain.TLS(next.key, host.Now()))
}

// prepare loads the certificate from files and returns a function that switches to it. Nothing changes on error.
func (c *externalCertificate) prepare(files Files) (commit func(), err error) {
	c.mu.Lock()
	same := files == c.files
	c.mu.Unlock()
	if same {
		return func() { c.reload() }, nil
	}
	sum := files.checksum()
	next, err := files.load(c.nodeKey, x509.ExtKeyUsageServerAuth)
	if err = cmp.Or(err, next.problem()); err != nil {
		return nil, err
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.files, c.checksum = files, sum
		c.rejected.Store(false)
		c.use(next)
	}, nil
}

// reload loads the certificate if its files have changed. An unusable certificate is logged once and retried on later
// calls, because the clock may have been wrong or the key file may not have been written yet.
//
// A certificate with an invalid chain never replaces a valid one. Without a valid one it is served, because clients
// that have their own copy of the issuer accept it, and they may not trust the cluster CA.
func (c *externalCertificate) reload() (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum := c.files.checksum()
	known := sum == c.checksum
	if known && !c.rejected.Load() {
		return false
	}
	c.checksum = sum
	next, err := c.files.load(c.nodeKey, x509.ExtKeyUsageServerAuth)
	previous, defect := c.loaded.Load(), next.problem()
	c.rejected.Store(err != nil || defect != nil)
	if previous.valid() {
		err = cmp.Or(err, defect)
	}
	switch {
	case err != nil:
		if !known {
			c.log.Error("failed to load external API certificate; keeping previous certificate", "error", err)
		}
		return false
	case defect != nil && known && previous != nil && previous.defect != nil:
		return false
	case defect != nil:
		c.log.Error("serving external API certificate with an invalid chain", "error", defect)
	case next != nil:
		c.log.Info("loaded external API certificate", "issuer", certfile.Name(next.chain.Leaf().RawIssuer),
			"until", next.chain.FirstToExpire().NotAfter)
	case previous != nil:
		c.log.Warn("external API certificate removed; using certificate from cluster CA")
	}
	c.use(next)
	return true
}

// forHandshake returns the external certificate if it suits the handshake, or nil to use the node's own.
func (c *externalCertificate) forHandshake(
	hello *tls.ClientHelloInfo, own *x509.Certificate, hsmDown bool,
) *tls.Certificate {
	current := c.current.Load()
	if current == nil || hello == nil || current.PrivateKey == c.nodeKey && hsmDown {
		return nil
	}
	byDefault := DefaultAuto
	if d := c.byDefault.Load(); d != nil {
		byDefault = *d
	}
	if host.Now().After(current.Leaf.NotAfter) || !byDefault.selects(hello, current.Leaf, own) ||
		hello.SupportsCertificate(current) != nil {
		return nil
	}
	return current
}

// finding reports an external chain that expires soon or that clients would reject. It returns nil otherwise.
func (c *externalCertificate) finding(now time.Time) *nodes.Problem {
	loaded := c.loaded.Load()
	if loaded != nil && (loaded.defect != nil || !c.rejected.Load()) {
		for _, link := range loaded.chain.Path {
			if now.Before(link.NotAfter.Add(-min(externalExpiryNotice, link.NotAfter.Sub(link.NotBefore)/4))) {
				continue
			}
			what := "The API certificate from the external CA"
			if link != loaded.chain.Leaf() {
				what = "The CA certificate " + certfile.Name(link.RawSubject) + " in the API certificate's chain"
			}
			return &nodes.Problem{
				Code:   "certificate-ends",
				Detail: what + " expires at " + link.NotAfter.UTC().Format(time.RFC3339) + ".",
				NextStep: "Submit the output of 'cryptoserved certificate request' to that CA and install the new " +
					"certificate with its chain. No restart is needed.",
			}
		}
	}
	if !c.rejected.Load() {
		return nil
	}
	detail := "The installed API certificate cannot be used. The node is serving the previous certificate " +
		"or one from the cluster CA."
	if loaded != nil && loaded.defect != nil {
		detail = "The node is serving an API certificate whose chain is invalid. Clients may reject it."
	}
	return &nodes.Problem{
		Code: "configuration-not-taken", Detail: detail,
		NextStep: "See the node's log for the cause. Correct the certificate file; the node reloads it automatically.",
	}
}

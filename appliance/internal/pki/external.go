package pki

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fleet"
)

// Files holds the paths of a certificate from an external CA and of its private key. If Key is empty, the node key in
// the HSM is used. If Optional is set, the certificate file may be missing.
type Files struct {
	Certificate, Key string
	Optional         bool
}

// Check returns an error if the configured certificate is unusable. It skips the checks that require the HSM.
func (f Files) Check() error {
	if f.Optional {
		return nil
	}
	if f.Key == "" {
		_, err := host.ReadPEM(f.Certificate)
		return err
	}
	_, _, err := f.load(nil)
	return err
}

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
	current  atomic.Pointer[tls.Certificate] // nil for none
	rejected atomic.Bool                     // the current files are unusable
}

// prepare loads the certificate from files and returns a function that switches to it. Nothing changes on error.
func (c *externalCertificate) prepare(files Files) (commit func(), err error) {
	c.mu.Lock()
	same := files == c.files
	c.mu.Unlock()
	if same {
		return func() { c.reload() }, nil
	}
	next, sum, err := files.load(c.nodeKey)
	if err != nil {
		return nil, err
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.files, c.checksum = files, sum
		c.rejected.Store(false)
		c.current.Store(next)
	}, nil
}

// reload loads the certificate if its files have changed. An unusable certificate is logged once and retried on later
// calls, because the clock may have been wrong or the key file may not have been written yet.
func (c *externalCertificate) reload() (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next, sum, err := c.files.load(c.nodeKey)
	known := sum == c.checksum
	if known && !c.rejected.Load() {
		return false
	}
	c.checksum = sum
	c.rejected.Store(err != nil)
	switch {
	case err != nil && !known:
		c.log.Error("failed to load external API certificate; keeping previous certificate", "error", err)
	case err != nil:
	case next == nil:
		c.log.Warn("external API certificate removed; using certificate from cluster CA")
	default:
		c.log.Info("loaded external API certificate",
			"issuer", next.Leaf.Issuer.String(), "until", next.Leaf.NotAfter)
	}
	if err == nil {
		c.current.Store(next)
	}
	return err == nil
}

// load reads and validates the certificate. It returns nil if an optional file is missing. It also returns a hash of
// the files, even on error, so that callers can detect changes.
func (f Files) load(nodeKey crypto.Signer) (_ *tls.Certificate, sum [sha256.Size]byte, err error) {
	text, err := host.ReadPEM(f.Certificate)
	if f.Optional && errors.Is(err, fs.ErrNotExist) {
		return nil, sum, nil
	}
	if err != nil {
		return nil, sha256.Sum256([]byte(err.Error())), err
	}
	if f.Key == "" {
		c, err := parseChain(text, nodeKey, host.Now())
		return c, sha256.Sum256(text), wrapPath(f.Certificate, err)
	}
	key, raw, err := ReadKey(f.Key)
	if err != nil {
		return nil, sha256.Sum256(append(slices.Clip(text), err.Error()...)), err
	}
	all := slices.Concat(text, raw)
	sum = sha256.Sum256(all)
	clear(raw)
	clear(all)
	c, err := parseChain(text, key, host.Now())
	return c, sum, wrapPath(f.Certificate, err)
}

func wrapPath(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", path, err)
}

// forHandshake returns the external certificate if it suits the handshake, or nil to use the node's own.
func (c *externalCertificate) forHandshake(hello *tls.ClientHelloInfo, hsmDown bool) *tls.Certificate {
	current := c.current.Load()
	if current == nil || hello == nil || current.PrivateKey == c.nodeKey && hsmDown {
		return nil
	}
	name := hello.ServerName
	if name == "" && hello.Conn != nil { // clients send no SNI for IP addresses
		name, _, _ = net.SplitHostPort(hello.Conn.LocalAddr().String())
	}
	if host.Now().After(current.Leaf.NotAfter) || current.Leaf.VerifyHostname(name) != nil ||
		hello.SupportsCertificate(current) != nil {
		return nil
	}
	return current
}

// finding reports an external certificate that expires soon or could not be loaded. It returns nil otherwise.
func (c *externalCertificate) finding(now time.Time) *fleet.Problem {
	if c.rejected.Load() {
		return &fleet.Problem{
			Code: "configuration-not-taken",
			Detail: "The installed API certificate cannot be used. The node is serving the previous certificate " +
				"or one from the cluster CA.",
			NextStep: "See the node's log for the cause. Correct the certificate file; the node reloads it automatically.",
		}
	}
	current := c.current.Load()
	if current == nil {
		return nil
	}
	leaf := current.Leaf
	if now.Before(leaf.NotAfter.Add(-min(externalExpiryNotice, leaf.NotAfter.Sub(leaf.NotBefore)/4))) {
		return nil
	}
	return &fleet.Problem{
		Code: "certificate-ends",
		Detail: "The API certificate from the external CA expires at " +
			leaf.NotAfter.UTC().Format(time.RFC3339) + ".",
		NextStep: "Submit the output of 'cryptoserved certificate request' to that CA and install the new " +
			"certificate. No restart is needed.",
	}
}

// ReadKey reads a PEM private key and also returns the file's content. The file may be group-readable, as is common for
// keys that several services share.
func ReadKey(path string) (crypto.Signer, []byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	if info.Mode().Perm()&0o027 != 0 {
		return nil, nil,
			fmt.Errorf("the key file %s is accessible to other users (mode %04o); run chmod 600 on it", path, info.Mode().Perm())
	}
	text, err := host.ReadPEM(path)
	if err != nil {
		return nil, nil, err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "" {
			return nil, nil, fmt.Errorf("the key file %s is encrypted; store the key without a passphrase in a "+
				"file that only the service account can read", path)
		}
		if key := parseKey(block.Bytes); key != nil {
			return key, text, nil
		}
	}
	return nil, nil, fmt.Errorf("the key file %s contains no RSA, ECDSA or Ed25519 private key in PEM format", path)
}

func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer) // nil for key agreement keys
		return signer
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	return nil
}

// parseChain parses PEM certificates in any order and returns a chain that starts with the certificate for key.
func parseChain(text []byte, key crypto.Signer, now time.Time) (*tls.Certificate, error) {
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	chain := &tls.Certificate{PrivateKey: key}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("the certificate file contains a malformed certificate: %w", err)
		}
		if chain.Leaf == nil && bytes.Equal(c.RawSubjectPublicKeyInfo, public) {
			chain.Leaf, chain.Certificate = c, slices.Insert(chain.Certificate, 0, c.Raw)
		} else {
			chain.Certificate = append(chain.Certificate, c.Raw)
		}
	}
	switch {
	case len(chain.Certificate) == 0:
		return nil, errors.New("the certificate file contains no PEM certificate")
	case chain.Leaf == nil:
		return nil, errors.New("no certificate in the file matches the private key; request a certificate with the output of " +
			"'cryptoserved certificate request' on this node, or set tls.key_file")
	}
	return chain, checkLeaf(chain.Leaf, now)
}

// checkLeaf rejects a server certificate that clients would not accept.
func checkLeaf(c *x509.Certificate, now time.Time) error {
	use := c.ExtKeyUsage
	switch rsaKey, isRSA := c.PublicKey.(*rsa.PublicKey); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate expired at %s; this host's clock reads %s",
			c.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate is not valid until %s; this host's clock reads %s",
			c.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case c.IsCA:
		return errors.New("the certificate is a CA certificate, not a server certificate")
	case len(use) > 0 && !slices.Contains(use, x509.ExtKeyUsageServerAuth) &&
		!slices.Contains(use, x509.ExtKeyUsageAny):
		return errors.New("the certificate is not valid for servers; reissue it with the extended key usage " +
			"serverAuth")
	case len(c.DNSNames)+len(c.IPAddresses) == 0:
		return errors.New("the certificate has no subject alternative names; reissue it with the names in the " +
			"signing request")
	case isRSA && rsaKey.N.BitLen() < 2048:
		return fmt.Errorf("the certificate's RSA key has %d bits; clients require at least 2048", rsaKey.N.BitLen())
	}
	return nil
}

package pki

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/certfile"
)

// Installer checks and installs API certificates from an external CA, for the host command and the API. It does not use
// the HSM. A running node loads an installed certificate within seconds.
type Installer struct {
	Dir    datadir.Dir
	Config ServerConfig
}

// Candidate is a chain that can be installed.
type Candidate struct {
	nodes.CertificateChain
	certificates []*x509.Certificate // none for the cluster CA
	key          crypto.Signer       // nil for the node key in the HSM
}

// Check returns an error if the node could not serve the certificates, or clients would reject them. key is nil for the
// node key in the HSM, and roots is nil if the CAs that clients trust are unknown. The candidate is not nil if the
// certificates form a chain for the key, so that an invalid one can be described.
func (i Installer) Check(certificates []*x509.Certificate, key crypto.Signer, roots *x509.CertPool) (*Candidate, error) {
	var public crypto.PublicKey
	if key != nil {
		public = key.Public()
	} else if request, err := ReadRequest(i.Dir); err == nil {
		public = request.PublicKey
	} else {
		return nil, fmt.Errorf("cannot read the node's certificate signing request: %w", err)
	}
	now := host.Now()
	chain, err := certfile.Build(certificates, public, now)
	if err != nil {
		return nil, fmt.Errorf("%w; have it issued for this node's own certificate request", err)
	}
	c := &Candidate{certificates: slices.Concat(chain.Path, chain.Alternatives(now)), key: key}
	c.CertificateChain = nodes.CertificateChain{
		Digest: fmt.Sprintf("%x", sha256.Sum256(certfile.EncodePEM(c.certificates...))),
		Issuer: certfile.Name(chain.Leaf().RawIssuer), Root: certfile.Name(chain.Top().RawIssuer),
		Names: namesOf(chain.Leaf()), NotAfter: chain.FirstToExpire().NotAfter,
	}
	if err := chain.Verify(x509.ExtKeyUsageServerAuth, roots, now); err != nil {
		return c, err
	}
	names := i.Config.RequestedNames
	missing := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return chain.Leaf().VerifyHostname(n) == nil })
	if len(missing) == len(names) {
		return c, fmt.Errorf("it is not valid for any of the node's names (%s)", strings.Join(missing, ", "))
	}
	c.addWarnings(chain, roots != nil, missing, now)
	return c, nil
}

func (c *Candidate) addWarnings(chain certfile.Chain, verified bool, missing []string, now time.Time) {
	warn := func(text string) { c.Warnings = append(c.Warnings, text) }
	if c.key != nil {
		warn("the private key is stored in the data directory, not in the HSM")
	}
	if first := chain.FirstToExpire(); first != chain.Leaf() {
		warn(certfile.Describe(first) + " expires before the server certificate")
	}
	if !chain.HasRoot() && !verified {
		warn("the chain was not verified up to a root CA; if " + c.Root + " is an intermediate CA, add its " +
			"certificate, and specify the root CA to verify the result")
	}
	for _, unused := range chain.Unused {
		if !slices.Contains(c.certificates, unused) {
			warn("ignored " + certfile.DescribeUnused(unused, c.certificates, now))
		}
	}
	if len(missing) > 0 {
		warn("not valid for " + strings.Join(missing, ", ") + ": clients that use these names get a certificate " +
			"from the cluster CA")
	}
}

// Install replaces the installed certificate, and keeps the replaced one for an undo.
func (i Installer) Install(c *Candidate) error {
	var text []byte
	if c.key != nil {
		key, err := EncodeKey(c.key)
		if err != nil {
			return err
		}
		text = key
	}
	text = append(text, certfile.EncodePEM(c.certificates...)...)
	defer clear(text)
	path := i.Dir.Path(datadir.CertificateFile)
	old, err := os.ReadFile(path)
	defer clear(old)
	if ignoreMissing(err) != nil {
		return err
	}
	if !slices.Equal(old, text) { // a repeated installation keeps the previous certificate
		if err := i.keepForUndo(old); err != nil {
			return err
		}
	}
	if err := ignoreMissing(atomicfile.Remove(i.Dir.Path(datadir.RequestedFile))); err != nil {
		return err
	}
	if len(text) > 0 {
		return atomicfile.Replace(path, text)
	}
	return ignoreMissing(atomicfile.Remove(path))
}

// keepForUndo saves the replaced file, unless it has a private key. That key may have been replaced because it leaked.
func (i Installer) keepForUndo(old []byte) error {
	path := i.Dir.Path(datadir.PreviousCertificateFile)
	if bytes.Contains(old, []byte("PRIVATE KEY-----")) {
		return ignoreMissing(atomicfile.Remove(path))
	}
	return atomicfile.Replace(path, old)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// EncodeKey returns a private key in PEM.
func EncodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	defer clear(der)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// namesOf returns a certificate's DNS names and IP addresses.
func namesOf(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

package appliance

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// requestFile has the node's request for a certificate of another CA. It is below DataDir.
const requestFile = "api-request.pem"

// requestedNames are the names that a certificate of another CA is asked for. Those that the configuration does not name but that only this
// machine knows are left out: few CAs take them.
func (c *Config) requestedNames() []string {
	if len(c.Names) > 0 {
		return c.Names
	}
	return slices.DeleteFunc(slices.Clone(c.names()), func(name string) bool { return name == localhost || net.ParseIP(name).IsLoopback() })
}

// keepRequest has the request for a certificate of another CA ready, for the names of a configuration. A node can do without it.
func (n *node) keepRequest(c *Config) {
	if err := n.writeRequest(c); err != nil {
		n.log.Warn("the request for a certificate of another CA could not be written", "error", err)
	}
}

func (n *node) writeRequest(c *Config) error {
	names := c.requestedNames()
	if len(names) == 0 {
		return nil
	}
	key, path := n.token.NodeSigner(), filepath.Join(c.DataDir, requestFile)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return err
	}
	if there, err := readRequest(path); err == nil && asksFor(there, names) && bytes.Equal(there.RawSubjectPublicKeyInfo, public) {
		return nil
	}
	t := &x509.CertificateRequest{Subject: pkix.Name{CommonName: names[0]}}
	t.DNSNames, t.IPAddresses = splitNames(names)
	der, err := x509.CreateCertificateRequest(rand.Reader, t, key)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

func readRequest(path string) (*x509.CertificateRequest, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("it holds no PEM")
	}
	return x509.ParseCertificateRequest(block.Bytes)
}

// asksFor reports whether a request is for these names.
func asksFor(r *x509.CertificateRequest, names []string) bool {
	dns, addresses := splitNames(names)
	return slices.Equal(r.DNSNames, dns) && slices.EqualFunc(r.IPAddresses, addresses, net.IP.Equal)
}

// splitNames tells addresses from names of DNS.
func splitNames(names []string) (dns []string, addresses []net.IP) {
	for _, n := range names {
		if ip := net.ParseIP(n); ip != nil {
			addresses = append(addresses, ip)
		} else {
			dns = append(dns, n)
		}
	}
	return dns, addresses
}

// WriteRequest writes the request for a certificate of another CA, in PEM. The node may run; it has made the request.
func WriteRequest(config Config, out, notes io.Writer) error {
	path := filepath.Join(config.DataDir, requestFile)
	request, err := readRequest(path)
	names := config.requestedNames()
	switch {
	case len(names) == 0:
		return errors.New("the configuration has no name that a CA could confirm: write those that clients use into names, and have the node read it again (systemctl reload cryptoserve)")
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("the node has not made a request yet: start it once, and set it up if it is new")
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	}
	if !asksFor(request, names) {
		return fmt.Errorf("the names in the configuration were changed, to %s: have the node read it again first (systemctl reload cryptoserve)", strings.Join(names, ", "))
	}
	err = pem.Encode(out, &pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request.Raw})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(notes, "This asks for a certificate for %s. The key stays in the token.\n", strings.Join(names, ", "))
	return err
}

// InstallCertificate puts a certificate that another CA has issued for the request in place. A node that runs takes it within seconds.
func InstallCertificate(config Config, from string, out io.Writer) error {
	if config.TLS.CertificateFile != "" {
		return fmt.Errorf("the configuration names a certificate of its own: put the new one into %s", config.TLS.CertificateFile)
	}
	if owner := ownerOf(config.DataDir); owner != os.Geteuid() {
		return fmt.Errorf("the node could not read a file of yours: run this as its user, 'runuser -u \"$(id -nu %d)\" -- COMMAND'", owner)
	}
	request, err := readRequest(filepath.Join(config.DataDir, requestFile))
	if err != nil {
		return fmt.Errorf("the certificate is for a request that is not there: %w", err)
	}
	text, err := readPEM(from)
	if err != nil {
		return err
	}
	chain, err := chainFor(text, publicOnly{request.PublicKey}, now())
	if err != nil {
		return fmt.Errorf("%s was not installed: %w", from, err)
	}
	var missing []string
	for _, name := range config.requestedNames() {
		if chain.Leaf.VerifyHostname(name) != nil {
			missing = append(missing, name)
		}
	}
	if len(missing) == len(config.requestedNames()) {
		return fmt.Errorf("%s was not installed: it is good for none of the node's names, %s", from, strings.Join(missing, ", "))
	}
	var clean bytes.Buffer
	for _, der := range chain.Certificate {
		if err := pem.Encode(&clean, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
			return err
		}
	}
	if err := atomicfile.Replace(filepath.Join(config.DataDir, installedFile), clean.Bytes()); err != nil {
		return advised(err, config.DataDir)
	}
	_, err = fmt.Fprintf(out, "installed, good until %s\nissued by %s: programs must trust that CA\n", chain.Leaf.NotAfter.UTC().Format(time.RFC3339), chain.Leaf.Issuer)
	if err == nil && len(missing) > 0 {
		_, err = fmt.Fprintf(out, "it lacks %s: under these names clients see a certificate of the cluster's CA\n", strings.Join(missing, ", "))
	}
	return err
}

// publicOnly stands for a key that the token has.
type publicOnly struct{ key crypto.PublicKey }

func (p publicOnly) Public() crypto.PublicKey { return p.key }

func (publicOnly) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("only the token signs")
}

package offline

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/sys/atomicfile"
)

// WriteAuthority writes the CA certificates that API clients must trust, in PEM. It reads them from the data directory,
// so it works when a client's copy has expired and the API is unreachable. The node may be running.
func WriteAuthority(cfg config.Config, out io.Writer) error {
	id, err := cfg.Dir().ReadIdentity()
	if err != nil {
		return fmt.Errorf("%s: %w", cfg.DataDir, err)
	}
	if len(id.CACertificate) == 0 {
		return errors.New("this node was created by an older version; start it once and retry")
	}
	trusted := id.APITrusted
	if len(trusted) == 0 {
		trusted = [][]byte{id.CACertificate}
	}
	c, err := x509.ParseCertificate(trusted[0])
	if err != nil {
		return fmt.Errorf("cluster CA certificate: %w", err)
	}
	if now := host.Now(); now.Before(c.NotBefore) || now.After(c.NotAfter) {
		return fmt.Errorf("the CA certificate is valid from %s to %s, but this host's clock reads %s; if the "+
			"clock is correct, start the node to renew the certificate and retry", c.NotBefore.UTC().Format(time.RFC3339),
			c.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	for _, der := range trusted {
		if err := pem.Encode(out, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
			return err
		}
	}
	return nil
}

// WriteRequest writes the node's certificate signing request for an external CA, in PEM. The node may be running.
func WriteRequest(cfg config.Config, out, notes io.Writer) error {
	path := cfg.Dir().Path(datadir.RequestFile)
	request, err := pki.ReadRequest(cfg.Dir())
	names := cfg.RequestedNames()
	switch {
	case len(names) == 0:
		return errors.New("the configuration has no name that an external CA would certify; add the hostnames " +
			"that clients use to the 'names' setting and reload (systemctl reload cryptoserve)")
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("the node has not created a certificate signing request yet; start it, and complete " +
			"initial setup if it is new")
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	}
	if !pki.RequestCovers(request, names) {
		return fmt.Errorf("the configured names have changed to %s; reload the node first (systemctl reload "+
			"cryptoserve)", strings.Join(names, ", "))
	}
	err = pem.Encode(out, &pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request.Raw})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(notes, "This is a certificate signing request for %s. The private key stays in the HSM.\n",
		strings.Join(names, ", "))
	return err
}

// InstallCertificate installs the certificate that an external CA issued for the node's signing request. A running node
// loads it within seconds.
func InstallCertificate(cfg config.Config, from string, out io.Writer) error {
	if cfg.TLS.CertificateFile != "" {
		return fmt.Errorf("tls.certificate_file is set; write the new certificate to %s instead",
			cfg.TLS.CertificateFile)
	}
	if owner := host.OwnerOf(cfg.DataDir); owner != os.Geteuid() {
		return fmt.Errorf("the node could not read files created by the current user; rerun as the service "+
			"account: 'runuser -u \"$(id -nu %d)\" -- COMMAND'", owner)
	}
	request, err := pki.ReadRequest(cfg.Dir())
	if err != nil {
		return fmt.Errorf("cannot read the node's certificate signing request: %w", err)
	}
	text, err := host.ReadPEM(from)
	if err != nil {
		return err
	}
	chain, err := pki.ParseIssued(text, request, host.Now())
	if err != nil {
		return fmt.Errorf("%s was not installed: %w", from, err)
	}
	var missing []string
	for _, name := range cfg.RequestedNames() {
		if chain.Leaf.VerifyHostname(name) != nil {
			missing = append(missing, name)
		}
	}
	if len(missing) == len(cfg.RequestedNames()) {
		return fmt.Errorf("%s was not installed: it is not valid for any of the node's names (%s)", from,
			strings.Join(missing, ", "))
	}
	var clean bytes.Buffer
	for _, der := range chain.Certificate {
		if err := pem.Encode(&clean, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
			return err
		}
	}
	if err := atomicfile.Replace(cfg.Dir().Path(datadir.CertificateFile), clean.Bytes()); err != nil {
		return host.WithAdvice(err, cfg.DataDir)
	}
	_, err = fmt.Fprintf(out, "installed, valid until %s\nissued by %s: clients must trust that CA\n",
		chain.Leaf.NotAfter.UTC().Format(time.RFC3339), chain.Leaf.Issuer)
	if err == nil && len(missing) > 0 {
		_, err = fmt.Fprintf(out, "not valid for %s: clients that use these names get a certificate from the "+
			"cluster CA\n",
			strings.Join(missing, ", "))
	}
	return err
}

package offline

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"cryptoserve/appliance/config"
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

// RequestOptions selects a new software key for a certificate signing request. With the zero value, the request is for
// the node key in the HSM.
type RequestOptions struct {
	KeyType string // a key of keyTypes
	KeyFile string // where to store the new key; must not exist
}

var keyTypes = map[string]func() (crypto.Signer, error){
	"ecdsa-p256": func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) },
	"ecdsa-p384": func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P384(), rand.Reader) },
	"rsa-2048":   func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 2048) },
	"rsa-3072":   func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 3072) },
	"rsa-4096":   func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 4096) },
}

// WriteRequest writes the node's certificate signing request for an external CA, in PEM. The node may be running.
func WriteRequest(cfg config.Config, o RequestOptions, out, notes io.Writer) error {
	server := cfg.ServerConfig()
	if len(server.RequestedNames) == 0 {
		return pki.ErrNoNames
	}
	var text []byte
	var err error
	where := "stays in the HSM"
	if o == (RequestOptions{}) {
		text, err = server.PreparedRequest(cfg.Dir())
	} else {
		text, err = softwareRequest(server, o)
		where = "is in " + o.KeyFile + "; pass it to 'cryptoserved certificate install --key'"
	}
	if err != nil {
		return err
	}
	if _, err := out.Write(text); err != nil {
		return err
	}
	_, err = fmt.Fprintf(notes, "This is a certificate signing request for %s. The private key %s.\n",
		strings.Join(server.RequestedNames, ", "), where)
	return err
}

// softwareRequest generates a key, stores it and returns a request for it.
func softwareRequest(server pki.ServerConfig, o RequestOptions) ([]byte, error) {
	generate := keyTypes[strings.ToLower(o.KeyType)]
	if generate == nil {
		return nil, fmt.Errorf("unknown key type %q; use one of %s", o.KeyType,
			strings.Join(slices.Sorted(maps.Keys(keyTypes)), ", "))
	}
	key, err := generate()
	if err != nil {
		return nil, err
	}
	request, err := server.NewRequest(key)
	if err != nil {
		return nil, err
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	if err := atomicfile.Create(o.KeyFile, text); err != nil {
		return nil, fmt.Errorf("cannot store the new key: %w; choose a new file in a writable directory", err)
	}
	return request, nil
}

package config

import (
	"errors"
	"fmt"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/pki"
)

// TLSConfig configures TLS for the API.
type TLSConfig struct {
	// Allow12 allows TLS 1.2 with AEAD cipher suites. Otherwise only TLS 1.3 is accepted.
	Allow12 bool `yaml:"allow_tls12"`
	// ClientCertificates is `off` or `request`. With `request`, an application can authenticate with a client
	// certificate for its registered key instead of an access token. Default: `off`.
	ClientCertificates string `yaml:"client_certificates"`
	// CertificateFile is the path of the PEM server certificate and its intermediates. If it is unset, the node uses
	// the certificate from `cryptoserved certificate install`, or else one from the cluster CA.
	CertificateFile string `yaml:"certificate_file,omitempty"`
	// KeyFile is the path of the PEM private key for `tls.certificate_file`. Default: the node key in the HSM.
	KeyFile string `yaml:"key_file,omitempty"`
}

// Values of ClientCertificates. Empty means off.
const (
	ClientCertificatesOff     = "off"
	ClientCertificatesRequest = "request"
)

func (c *TLSConfig) problems() (problems []error) {
	switch c.ClientCertificates {
	case "", ClientCertificatesOff, ClientCertificatesRequest:
	default:
		problems = append(problems,
			fmt.Errorf("tls.client_certificates: %q must be 'off' or 'request'", c.ClientCertificates))
	}
	if c.KeyFile != "" && c.CertificateFile == "" {
		problems = append(problems, errors.New("tls.certificate_file: is required with tls.key_file"))
	}
	return problems
}

func (c *Config) certificateFiles() pki.Files {
	if c.TLS.CertificateFile == "" {
		return pki.Files{Certificate: c.Dir().Path(datadir.CertificateFile), Optional: true}
	}
	return pki.Files{Certificate: c.TLS.CertificateFile, Key: c.TLS.KeyFile}
}

// ServerConfig returns the names and files that determine the certificates of the API.
func (c *Config) ServerConfig() pki.ServerConfig {
	return pki.ServerConfig{
		Names: c.CertificateNames(), RequestedNames: c.RequestedNames(), Files: c.certificateFiles(),
	}
}

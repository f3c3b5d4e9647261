package config

import (
	"errors"
	"fmt"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/pki"
)

// TLSConfig configures TLS for the API.
type TLSConfig struct {
	// Allow12 lets clients use TLS 1.2 with AEAD cipher suites; otherwise only TLS 1.3 is spoken.
	Allow12 bool `yaml:"allow_tls12"`
	// ClientCertificates is off (the default), or request: clients are asked for a certificate, and an application
	// whose record has its key needs no token then.
	ClientCertificates string `yaml:"client_certificates"`
	// CertificateFile holds the certificate that clients see, in PEM with its intermediates. Absent, it is what
	// 'cryptoserved certificate install' has stored, or else one of the cluster's own CA.
	CertificateFile string `yaml:"certificate_file,omitempty"`
	// KeyFile holds its private key in PEM. Absent, it is the key of the node in its token.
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
			fmt.Errorf("tls.client_certificates: %q must be off or request", c.ClientCertificates))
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

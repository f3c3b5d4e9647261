package config

import (
	"strings"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/sys/certfile"
)

// TLSConfig configures TLS for the API.
type TLSConfig struct {
	// Allow12 allows TLS 1.2 with AEAD cipher suites. Otherwise only TLS 1.3 is accepted.
	Allow12 bool `yaml:"allow_tls12"`
	// ClientCertificates is `off` or `request`. With `request`, an application can authenticate with a client
	// certificate for its registered key instead of an access token. Default: `off`.
	ClientCertificates string `yaml:"client_certificates"`
	// CertificateFile is the path of the server certificate and its intermediates, in PEM, DER, PKCS#7 or PKCS#12. If
	// it is unset, the node uses the certificate from `cryptoserved certificate install`, or else one from the cluster CA.
	CertificateFile string `yaml:"certificate_file,omitempty"`
	// KeyFile is the path of the private key for `tls.certificate_file`. Default: the key in that file, or else the node
	// key in the HSM.
	KeyFile string `yaml:"key_file,omitempty"`
	// PasswordFile is a secret file with the password of `tls.certificate_file` or `tls.key_file`, for PKCS#12.
	PasswordFile string `yaml:"password_file,omitempty"`
	// Subject is the subject of the certificate signing request, such as `OU=Security,O=Example,C=US`. Unless it has a
	// CN, the first of `names` with at most 64 characters is added as the CN.
	Subject string `yaml:"subject,omitempty"`
	// DefaultCertificate is the certificate for clients that send no server name, such as those that connect by IP
	// address: `external` for the one from an external CA, `cluster` for the one from the cluster CA, or `auto` to
	// choose by the connection. Default: `auto`.
	DefaultCertificate string `yaml:"default_certificate,omitempty"`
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
			settingErrorf("tls.client_certificates", "%q must be 'off' or 'request'", c.ClientCertificates))
	}
	switch pki.DefaultCertificate(c.DefaultCertificate) {
	case "", pki.DefaultAuto, pki.DefaultExternal, pki.DefaultCluster:
	default:
		problems = append(problems,
			settingErrorf("tls.default_certificate", "%q must be 'auto', 'external' or 'cluster'", c.DefaultCertificate))
	}
	if c.KeyFile != "" && c.CertificateFile == "" {
		problems = append(problems, settingErrorf("tls.certificate_file", "is required with tls.key_file"))
	}
	if c.PasswordFile != "" && c.CertificateFile == "" {
		problems = append(problems, settingErrorf("tls.certificate_file", "is required with tls.password_file"))
	}
	if _, err := certfile.ParseName(c.Subject, ""); err != nil {
		problems = append(problems, inSetting("tls.subject", err))
	}
	return problems
}

func (c *Config) certificateFiles() pki.Files {
	files := pki.Files{
		Certificate: c.TLS.CertificateFile, Key: c.TLS.KeyFile, Password: c.TLS.PasswordFile,
		Request: c.Dir().Path(datadir.RequestFile),
	}
	if files.Certificate == "" {
		files.Certificate, files.Optional = c.Dir().Path(datadir.CertificateFile), true
	}
	return files
}

// certificateWarnings reports an installed certificate that clients would reject, and the names that the external
// certificate does not cover. CheckFiles verifies tls.certificate_file.
func (c *Config) certificateWarnings() (list []error) {
	files := c.certificateFiles()
	if files.Optional {
		if err := files.Check(); err != nil {
			list = append(list, settingErrorf("tls", "the installed certificate is invalid: %w", err))
		}
	}
	if names := files.Uncovered(c.Names); len(names) > 0 {
		list = append(list, settingErrorf("names", "%s is not valid for %s; have it reissued, or these names get a "+
			"certificate from the cluster CA", files.Certificate, strings.Join(names, ", ")))
	}
	return list
}

// ServerConfig returns the names and files that determine the certificates of the API.
func (c *Config) ServerConfig() pki.ServerConfig {
	return pki.ServerConfig{
		Names: c.CertificateNames(), RequestedNames: c.RequestedNames(), Files: c.certificateFiles(),
		Subject: c.TLS.Subject, Default: pki.DefaultCertificate(c.TLS.DefaultCertificate),
	}
}

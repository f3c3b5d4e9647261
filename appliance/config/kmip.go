package config

import (
	"net"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
)

// KMIPConfig configures the KMIP port.
type KMIPConfig struct {
	// Listen is the host:port of the KMIP port, usually `0.0.0.0:5696`. It always accepts TLS 1.2, and serves its
	// CRL over HTTP. If unset, KMIP is disabled.
	Listen string `yaml:"listen,omitempty"`
	// AllowLegacyTLS allows TLS 1.2 cipher suites with AES-CBC or RSA key exchange on the KMIP port. It cannot be combined
	// with the FIPS mode `enabled`.
	AllowLegacyTLS bool `yaml:"allow_legacy_tls,omitempty"`
}

// KMIPEndpoint describes the open KMIP port for its certificate.
func (c *Config) KMIPEndpoint(listeners []net.Listener) *pki.KMIPEndpoint {
	e := &pki.KMIPEndpoint{Names: c.CertificateNames(), Bound: hostOf(c.KMIP.Listen), Port: host.Port(listeners[0])}
	if name, _ := c.splitServiceName(); CheckName(name) == nil {
		e.Service = name
	}
	return e
}

func (c *KMIPConfig) problems() []error {
	if _, _, err := net.SplitHostPort(c.Listen); c.Listen != "" && err != nil {
		return []error{settingErrorf("kmip.listen", "%q is not host:port; use an address such as 0.0.0.0:5696", c.Listen)}
	}
	return nil
}

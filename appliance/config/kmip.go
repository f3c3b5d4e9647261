package config

import (
	"fmt"
	"net"
)

// KMIPConfig configures the KMIP port.
type KMIPConfig struct {
	// Listen is the host:port of the KMIP port, usually `0.0.0.0:5696`. It uses the API certificate and always accepts
	// TLS 1.2. If unset, KMIP is disabled.
	Listen string `yaml:"listen,omitempty"`
}

func (c *KMIPConfig) problems() []error {
	if _, _, err := net.SplitHostPort(c.Listen); c.Listen != "" && err != nil {
		return []error{fmt.Errorf("kmip.listen: %q is not host:port; use an address such as 0.0.0.0:5696", c.Listen)}
	}
	return nil
}

package config

import (
	"net"

	"cryptoserve/engine/sensitive"
)

// MetricsConfig configures the Prometheus endpoint, which is served over HTTPS with the API certificate.
type MetricsConfig struct {
	// Listen is the host:port of the metrics endpoint, which uses HTTPS with the API certificate. If unset, metrics are
	// disabled.
	Listen string `yaml:"listen,omitempty"`
	// TokenFile is a secret file with the bearer token that scrapers must present. Required unless `metrics.listen` is
	// a loopback address.
	TokenFile string `yaml:"token_file,omitempty"`
	// Token is the content of `token_file`, in the cluster settings only.
	Token string `yaml:"token,omitempty"`
}

func (c *MetricsConfig) problems() []error {
	if c.Listen == "" {
		if c.TokenFile != "" {
			return []error{settingErrorf("metrics.token_file", "requires metrics.listen")}
		}
		return nil
	}
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return []error{settingErrorf("metrics.listen", "%q is not host:port", c.Listen)}
	}
	if ip := net.ParseIP(host); !c.HasToken() && host != localhost && !ip.IsLoopback() {
		return []error{settingErrorf("metrics.token_file", "is required unless metrics.listen is a loopback address")}
	}
	return nil
}

// HasToken reports whether scrapers must present a token.
func (c *MetricsConfig) HasToken() bool { return c.Token != "" || c.TokenFile != "" }

// ReadToken reads the bearer token that scrapers must present.
func (c *MetricsConfig) ReadToken() (sensitive.Bytes, error) {
	return readSecret(c.Token, c.TokenFile, "metrics token")
}

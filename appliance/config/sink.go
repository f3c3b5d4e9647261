package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/sensitive"
)

// SinkConfig configures the forwarding of audit records to a collector. See docs/operate/audit-forwarding.md.
type SinkConfig struct {
	// Name identifies the sink: 1 to 63 characters from a-z, 0-9 and hyphens. The delivery position is stored under
	// this name, so renaming a sink resends all records. Required.
	Name string `yaml:"name"`
	// Kind is the transport: `relp`, `https`, `syslog` or `file`. Required.
	Kind string `yaml:"kind"`
	// Format is the record format: `native` (the audit log line), `ecs` or `ocsf`. Default: `native`.
	Format string `yaml:"format,omitempty"`
	// Address is the collector's host:port, for `relp` and `syslog`.
	Address string `yaml:"address,omitempty"`
	// URL is the collector's URL, for `https`.
	URL string `yaml:"url,omitempty"`
	// Path is the absolute path of the output file, for `file`. It must be outside the data and audit directories.
	Path string `yaml:"path,omitempty"`
	// Body is the batch encoding for `https`: `lines`, `elasticsearch`, `splunk` or `loki`. Default: `lines`.
	Body string `yaml:"body,omitempty"`
	// OrgID is the Loki tenant, which is sent in the `X-Scope-OrgID` header, for `body: loki`. Loki requires it unless
	// `auth_enabled` is false.
	OrgID string `yaml:"org_id,omitempty"`
	// Unencrypted disables TLS for `relp` and `syslog`.
	Unencrypted bool `yaml:"unencrypted,omitempty"`
	// CAFile is the absolute path of the PEM CA certificates that verify the collector. Default: system roots.
	CAFile string `yaml:"ca_file,omitempty"`
	// CA is the content of `ca_file`, in the cluster settings only.
	CA string `yaml:"ca,omitempty"`
	// CertificateFile is the absolute path of a PEM client certificate for mTLS.
	CertificateFile string `yaml:"certificate_file,omitempty"`
	// Certificate is the content of `certificate_file`, in the cluster settings only.
	Certificate string `yaml:"certificate,omitempty"`
	// KeyFile is the absolute path of the PEM private key for the client certificate.
	KeyFile string `yaml:"key_file,omitempty"`
	// Key is the content of `key_file`, in the cluster settings only.
	Key string `yaml:"key,omitempty"`
	// TokenFile is a secret file with the credential for the Authorization header, for `https`.
	TokenFile string `yaml:"token_file,omitempty"`
	// Token is the content of `token_file`, in the cluster settings only.
	Token string `yaml:"token,omitempty"`
	// TokenScheme is the scheme of the Authorization header. Default: `Bearer`.
	TokenScheme string `yaml:"token_scheme,omitempty"`
	// HMACKeyFile is a secret file with the HMAC key that signs each batch, for `https`.
	HMACKeyFile string `yaml:"hmac_key_file,omitempty"`
	// HMACKey is the content of `hmac_key_file`, in the cluster settings only.
	HMACKey string `yaml:"hmac_key,omitempty"`
}

// Values of SinkConfig.Kind.
const (
	sinkRELP   = "relp"
	sinkHTTPS  = "https"
	sinkSyslog = "syslog"
	sinkFile   = "file"
)

// lokiTenant matches the characters and length that Loki allows in a tenant ID.
var lokiTenant = regexp.MustCompile(`^[A-Za-z0-9!_.*'()-]{1,150}$`)

// kindSettings returns the kind-specific settings, each with its value and the kinds that accept it.
func (c *SinkConfig) kindSettings() []struct{ name, value, kinds string } {
	unencrypted := ""
	if c.Unencrypted {
		unencrypted = "true"
	}
	return []struct{ name, value, kinds string }{
		{"address", c.Address, "relp syslog"},
		{"url", c.URL, "https"},
		{"body", c.Body, "https"},
		{"org_id", c.OrgID, "https"},
		{"path", c.Path, "file"},
		{"unencrypted", unencrypted, "relp syslog"},
		{"ca_file", c.CAFile, "relp syslog https"},
		{"certificate_file", c.CertificateFile, "relp syslog https"},
		{"key_file", c.KeyFile, "relp syslog https"},
		{"ca", c.CA, "relp syslog https"},
		{"certificate", c.Certificate, "relp syslog https"},
		{"key", c.Key, "relp syslog https"},
		{"token", c.Token, "https"},
		{"hmac_key", c.HMACKey, "https"},
		{"token_file", c.TokenFile, "https"},
		{"token_scheme", c.TokenScheme, "https"},
		{"hmac_key_file", c.HMACKeyFile, "https"},
	}
}

// sinkProblems reports all invalid sink settings. dirs are the node's directories, which a file sink must not use.
func sinkProblems(sinks []SinkConfig, dirs ...string) []error {
	var problems []error
	seen := map[string]bool{}
	for i := range sinks {
		c := &sinks[i]
		bad := func(key, format string, args ...any) {
			problems = append(problems, settingErrorf(fmt.Sprintf("audit.sinks[%d].%s", i, key), format, args...))
		}
		if !targetName.MatchString(c.Name) {
			bad("name", "%q must be 1 to 63 characters from a-z, 0-9 and -", c.Name)
		}
		if seen[c.Name] {
			bad("name", "duplicate name %q", c.Name)
		}
		seen[c.Name] = true
		if _, err := sink.ParseFormat(c.Format); err != nil {
			bad("format", "%w", err)
		}
		if !slices.Contains([]string{sinkRELP, sinkHTTPS, sinkSyslog, sinkFile}, c.Kind) {
			bad("kind", "%q must be relp, https, syslog or file", c.Kind)
			continue
		}
		for _, s := range c.kindSettings() {
			if s.value != "" && !slices.Contains(strings.Fields(s.kinds), c.Kind) {
				bad(s.name, "does not apply to a sink of kind %s", c.Kind)
			}
			if strings.HasSuffix(s.name, "_file") && s.value != "" && !filepath.IsAbs(s.value) {
				bad(s.name, "%q is not an absolute path", s.value)
			}
		}
		switch c.Kind {
		case sinkHTTPS:
			if err := checkSinkURL(c.URL); err != nil {
				bad("url", "%w", err)
			}
			if body, err := sink.ParseBody(c.Body); err != nil {
				bad("body", "%w", err)
			} else if format, err := sink.ParseFormat(c.Format); err == nil && body == sink.Elasticsearch &&
				format == sink.Native {
				bad("format", "must be ecs or ocsf if 'body' is elasticsearch, because native records contain "+
					"arrays that mix numbers and strings, which Elasticsearch rejects")
			}
			if c.OrgID != "" && c.Body != "loki" {
				bad("org_id", "applies only if 'body' is loki")
			} else if c.OrgID != "" && (!lokiTenant.MatchString(c.OrgID) || c.OrgID == "." || c.OrgID == "..") {
				bad("org_id", "%q is not a Loki tenant ID; use up to 150 letters, digits and characters from !-_.*'()", c.OrgID)
			}
			if c.TokenScheme != "" && c.TokenFile+c.Token == "" {
				bad("token_file", "is required with token_scheme")
			}
		case sinkFile:
			if err := checkSinkPath(c.Path, dirs); err != nil {
				bad("path", "%w", err)
			}
		default:
			if host, port, err := net.SplitHostPort(c.Address); err != nil || host == "" || port == "" {
				bad("address", "%q is not host:port", c.Address)
			}
			if c.Unencrypted && c.CAFile+c.CertificateFile+c.KeyFile+c.CA+c.Certificate+c.Key != "" {
				bad("unencrypted", "conflicts with ca_file, certificate_file and key_file")
			}
		}
		if (c.CertificateFile+c.Certificate == "") != (c.KeyFile+c.Key == "") {
			bad("certificate_file", "%w", fileSettingError{"must be set together with key_file", "must be set together with key"})
		}
	}
	return problems
}

func checkSinkURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Fragment != "": // err would echo the URL, which may hold a secret
		return errors.New("must have the form https://host:port/path")
	case u.User != nil:
		return errors.New("must not contain credentials; put them in a file and set token_file")
	case u.Scheme == "https", u.Scheme == "http" &&
		(u.Hostname() == localhost || net.ParseIP(u.Hostname()).IsLoopback()):
		return nil
	}
	return errors.New("must start with https://; http:// is allowed only for loopback addresses")
}

// checkSinkPath rejects a path inside the node's own directories, where a sink could corrupt the node's files.
func checkSinkPath(path string, dirs []string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%q is not an absolute path", path)
	}
	for _, dir := range dirs {
		if below, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(below) {
			return fmt.Errorf("is inside %s, which is reserved for the node; choose another directory, such as "+
				"/var/log/cryptoserve", dir)
		}
	}
	return nil
}

// sinkFileProblems reports the sink files that are missing or unusable.
func sinkFileProblems(sinks []SinkConfig) []error {
	var problems []error
	for i := range sinks {
		c := &sinks[i]
		_, err := c.tlsConfig()
		if err == nil && c.TokenFile != "" {
			err = checkReadable(c.readToken)
		}
		if err == nil && c.HMACKeyFile != "" {
			err = checkReadable(c.readHMACKey)
		}
		if err != nil {
			problems = append(problems, inSetting(fmt.Sprintf("audit.sinks[%d]", i), err))
		}
	}
	return problems
}

// checkReadable verifies that a secret can be read, and discards it.
func checkReadable(read func() (sensitive.Bytes, error)) error {
	s, err := read()
	s.Destroy()
	return err
}

func (c *SinkConfig) readToken() (sensitive.Bytes, error) {
	return readSecret(c.Token, c.TokenFile, "collector token")
}

// HMACKeyWeakness returns why FIPS mode would reject the sink's HMAC key, or "" if it would not or there is none.
func (c *SinkConfig) HMACKeyWeakness() (string, error) {
	if c.HMACKeyFile+c.HMACKey == "" {
		return "", nil
	}

	key, err := c.readHMACKey()
	if err != nil {
		return "", err
	}
	defer key.Destroy()
	return strength.Secret(key.Len()), nil
}

func (c *SinkConfig) readHMACKey() (sensitive.Bytes, error) {
	return readSecret(c.HMACKey, c.HMACKeyFile, "HMAC key")
}

// tlsConfig loads the TLS client configuration for the collector.
func (c *SinkConfig) tlsConfig() (*tls.Config, error) {
	cfg, err := trusting(c.CA, c.CAFile)()
	var own *tls.Certificate
	switch {
	case err != nil:
	case c.Certificate != "":
		own, err = inlineCertificate(c.Certificate, c.Key)
	case c.CertificateFile != "":
		own, err = host.Bounded(c.CertificateFile, func() (*tls.Certificate, error) {
			own, _, err := c.clientFiles().ClientCertificate() // UnusableFiles reports an invalid chain
			return own, err
		})
	default:
		return cfg, nil
	}
	if err != nil {
		return nil, err
	}
	cfg.Certificates = []tls.Certificate{*own}
	return cfg, nil
}

func (c *SinkConfig) clientFiles() pki.Files {
	return pki.Files{Certificate: c.CertificateFile, Key: c.KeyFile}
}

// Target returns the sink's transport. Its files are reread for each connection, so they can be replaced while the node
// runs.
func (c *SinkConfig) Target(mode algs.Mode) sink.Target {
	stream := sink.Stream{Address: c.Address, TLS: c.tlsConfig}
	if c.Unencrypted {
		stream.TLS = nil
	}
	switch c.Kind {
	case sinkRELP:
		return &sink.RELP{Stream: stream}
	case sinkSyslog:
		return &sink.Syslog{Stream: stream}
	case sinkFile:
		return &sink.File{Path: c.Path}
	}
	body, _ := sink.ParseBody(c.Body) // Validate has checked it
	to := &sink.HTTPS{URL: c.URL, Body: body, TLS: c.tlsConfig, Scheme: cmp.Or(c.TokenScheme, "Bearer"), OrgID: c.OrgID}
	if c.TokenFile+c.Token != "" {
		to.Token = c.readToken
	}
	if c.HMACKeyFile+c.HMACKey != "" {
		to.Key = c.readHMACKey
		to.FIPS = mode
	}
	return to
}

package config

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/notary"
	"cryptoserve/engine/audit/witness"
)

// WitnessConfig is an external witness that cosigns audit log checkpoints (c2sp.org/tlog-witness).
type WitnessConfig struct {
	// Key is the witness's verifier key, in the form `NAME+ID+BASE64`. Required.
	Key string `yaml:"key"`
	// URL is the witness's base URL, without `/add-checkpoint`. Required.
	URL string `yaml:"url"`
	// CAFile is the absolute path of the PEM CA certificates that verify the witness. Default: system roots.
	CAFile string `yaml:"ca_file,omitempty"`
}

func witnessProblems(witnesses []WitnessConfig) (problems []error) {
	seen := map[string]bool{}
	for i, c := range witnesses {
		bad := func(key, format string, args ...any) {
			problems = append(problems, settingErrorf(fmt.Sprintf("audit.witnesses[%d].%s", i, key), format, args...))
		}
		if _, err := checkpoint.NewWitnessVerifier(c.Key); err != nil {
			bad("key", "%w", err)
		} else if seen[c.Key] {
			bad("key", "duplicate key %q", c.Key)
		}
		seen[c.Key] = true
		u, err := url.Parse(c.URL)
		switch {
		case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.RawQuery != "" ||
			u.User != nil:
			bad("url", "%q is not a URL such as https://witness.example", c.URL)
		case strings.HasSuffix(strings.TrimSuffix(u.Path, "/"), witness.AddPath):
			bad("url", "must not end with %s, because the node appends that path", witness.AddPath)
		}
		if c.CAFile != "" && !filepath.IsAbs(c.CAFile) {
			bad("ca_file", "%q is not an absolute path", c.CAFile)
		}
	}
	return problems
}

// WitnessKeys returns the verifier keys of the external witnesses.
func (c *AuditConfig) WitnessKeys() (verifiers []string) {
	for i := range c.Witnesses {
		verifiers = append(verifiers, c.Witnesses[i].Key)
	}
	return verifiers
}

// witnessTimeout limits one request to an external witness.
const witnessTimeout = 10 * time.Second

// Open returns a client for the witness. An unreadable CA file causes only the requests to this witness to fail, and
// each request tries to read the file again.
func (c *WitnessConfig) Open() notary.Witness {
	var kept *http.Client
	client := func() (*http.Client, error) {
		var err error
		if kept == nil {
			kept, err = c.client()
		}
		return kept, err
	}
	return notary.Witness{
		Key: c.Key,
		Post: func(ctx context.Context, body []byte) (status int, answer []byte, err error) {
			client, err := client()
			if err != nil {
				return 0, nil, err
			}
			return witness.PostTo(client, c.URL)(ctx, body)
		},
		Latest: func(ctx context.Context, origin string) ([]byte, error) {
			client, err := client()
			if err != nil {
				return nil, err
			}
			return witness.LatestFrom(client, c.URL)(ctx, origin)
		},
	}
}

func (c *WitnessConfig) client() (*http.Client, error) {
	roots, err := readRoots("", c.CAFile)
	if err != nil {
		return nil, inSetting("ca_file", err)
	}
	return &http.Client{
		Timeout: witnessTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment,
			// A connection attempt outlives its request, so a witness that hangs would otherwise get one more each second.
			DialContext: (&net.Dialer{Timeout: witnessTimeout}).DialContext, TLSHandshakeTimeout: witnessTimeout,
			TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, ForceAttemptHTTP2: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

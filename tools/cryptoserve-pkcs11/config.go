package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/engine/sys/yamlfile"
)

const (
	defaultTimeout       = 15 * time.Second
	defaultKeygenTimeout = 10 * time.Minute
	// readTimeout is shorter than the library's CONFIGURE_TIMEOUT.
	readTimeout = 10 * time.Second

	maxFileBytes = 1 << 20
	maxContexts  = 256 // MAX_SLOTS
	labelBytes   = 32
)

var contextName = regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}$`)

// config is the configuration file, which DESIGN.md describes.
type config struct {
	Version       int           `yaml:"version"`
	Servers       []string      `yaml:"servers"`
	CA            string        `yaml:"ca"`
	Contexts      []string      `yaml:"contexts"`
	Protection    string        `yaml:"protection"`
	Timeout       time.Duration `yaml:"timeout"`
	KeygenTimeout time.Duration `yaml:"keygen_timeout"`
	LogFile       string        `yaml:"log_file"`
	TokenFile     string        `yaml:"token_file"`
}

// settings is the resolved configuration. The library keeps it, so that a later helper needs no file.
type settings struct {
	config
	Roots   []byte // PEM; nil selects the system roots
	Listing listingToken
}

// sources holds the host's working directory, the default file and the host's environment variables.
type sources struct{ directory, defaultFile, file, server, ca, context string }

func configure(args *decoder) ([]byte, error) {
	from := sources{args.text(), args.text(), args.text(), args.text(), args.text(), args.text()}
	if err := args.end(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	s, err := from.resolve(ctx)
	if err != nil {
		return nil, err
	}
	return s.encode()
}

func (s *settings) encode() ([]byte, error) {
	encoded, err := json.Marshal(s)
	out := encoder{}.bytes(encoded).text(s.LogFile)
	for _, timeout := range []time.Duration{s.Timeout, s.KeygenTimeout} {
		out = out.number(uint64(timeout.Milliseconds())) // #nosec G115 -- positive
	}
	for _, name := range s.Contexts {
		sum := sha256.Sum256([]byte(name))
		serial := hex.EncodeToString(sum[:8])
		if len(name) > labelBytes {
			name = name[:labelBytes-9] + "~" + serial[:8] // no context name contains a tilde
		}
		out = out.text(name).text(serial)
	}
	return out, err
}

// resolve returns settings without contexts if the host has no configuration.
func (from sources) resolve(ctx context.Context) (*settings, error) {
	s := &settings{config: config{
		Version: 1, Protection: "hsm", Timeout: defaultTimeout, KeygenTimeout: defaultKeygenTimeout,
	}}
	path := absolute(from.directory, cmp.Or(from.file, from.defaultFile))
	if from.file != "" || from.server == "" || from.context == "" {
		_, missing := os.Stat(path)
		err := s.read(ctx, path)
		unused := from.file == "" && (errors.Is(missing, fs.ErrNotExist) || errors.Is(err, yamlfile.ErrEmpty))
		if unused && from.context == "" {
			return s, nil
		}
		if !unused && err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	if len(s.Servers) == 0 && from.server != "" {
		s.Servers = []string{from.server}
		s.CA = cmp.Or(s.CA, absolute(from.directory, from.ca))
	}
	if len(s.Contexts) == 0 && from.context != "" {
		s.Contexts = strings.Split(strings.ReplaceAll(from.context, ", ", ","), ",")
	}
	switch {
	case len(s.Servers) == 0:
		return nil, fmt.Errorf("no server is set; set servers in %s, or CRYPTOSERVE_SERVER", path)
	case len(s.Contexts) == 0:
		return nil, fmt.Errorf("no context is set; set contexts in %s, or CRYPTOSERVE_CONTEXT", path)
	case len(s.Contexts) > maxContexts:
		return nil, fmt.Errorf("at most %d contexts can be set", maxContexts)
	}
	for i, name := range s.Contexts {
		if !contextName.MatchString(name) || slices.Contains(s.Contexts[:i], name) {
			return nil, fmt.Errorf("the context name %q is invalid or repeated", name)
		}
	}
	if err := s.readRoots(ctx); err != nil {
		return nil, fmt.Errorf("CA file %s: %w", s.CA, err)
	}
	if _, err := client.New(s.clientConfig()); err != nil {
		return nil, fmt.Errorf("%w; check servers in %s, or CRYPTOSERVE_SERVER", err, path)
	}

	s.Listing = readListingToken(ctx, s.TokenFile)
	return s, nil
}

func (c *config) read(ctx context.Context, path string) error {
	data, err := userfile.Read(ctx, path, maxFileBytes)
	if err != nil {
		return err
	}
	doc, err := yamlfile.Parse(data)
	if err != nil {
		return err
	}
	switch err := doc.Decode(c); {
	case err != nil:
		return err
	case c.Version != 1:
		return doc.Errorf("version", "must be 1")
	case c.Protection != "hsm" && c.Protection != "host":
		return doc.Errorf("protection", "must be hsm or host")
	case c.Timeout < 100*time.Millisecond || c.Timeout > time.Hour:
		return doc.Errorf("timeout", "must be between 100ms and 1h")
	case c.KeygenTimeout < 100*time.Millisecond || c.KeygenTimeout > time.Hour:
		return doc.Errorf("keygen_timeout", "must be between 100ms and 1h")
	}
	c.CA = absolute(filepath.Dir(path), c.CA)
	c.LogFile = absolute(filepath.Dir(path), c.LogFile)
	c.TokenFile = absolute(filepath.Dir(path), c.TokenFile)
	return nil
}

func (s *settings) readRoots(ctx context.Context) error {
	if s.CA == "" {
		return nil
	}
	data, err := userfile.Read(ctx, s.CA, maxFileBytes)
	if err != nil {
		return err
	}
	certificates, err := certfile.Certificates(data, nil)
	if len(certificates) == 0 {
		return err
	}
	s.Roots = certfile.EncodePEM(certificates...)
	return nil
}

// revocationWait is the additional time for a deletion, which waits until an unreachable node's lease has expired.
const revocationWait = 20 * time.Second

// attemptTimeout leaves time to try other connections and nodes.
func (s *settings) attemptTimeout() time.Duration { return s.Timeout / 3 }

func (s *settings) clientConfig() client.Config {
	return client.Config{
		Server: strings.Join(s.Servers, ","), Discover: true, CA: s.Roots, CASource: s.CA,
		UserAgent: "cryptoserve-pkcs11/" + version, Timeout: s.Timeout, KeygenTimeout: s.KeygenTimeout,
		// The delays add up to at least 4 s. A node that awaits an election asks for 1 s each time.
		Retry: client.Retry{Attempts: 12, MaxWait: time.Second, AttemptTimeout: s.attemptTimeout()},
	}
}

func absolute(directory, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(directory, path)
}

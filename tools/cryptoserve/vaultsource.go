package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// vaultSource reads from a Vault or OpenBao server. It sends only GET requests, and shares no setting or credential
// with the appliance's client.
type vaultSource struct {
	address *url.URL
	header  http.Header
	client  *http.Client
	timeout time.Duration
}

// sourceError is a response of the source that concerns only the requested path.
type sourceError struct {
	status int
	text   string
}

func (e *sourceError) Error() string { return e.text }

func missingAtSource(err error) bool {
	e, ok := errors.AsType[*sourceError](err)
	return ok && e.status == http.StatusNotFound
}

// openVaultSource uses either the VAULT_ or the BAO_ variables. A mix could send one server's token to another.
func (a *app) openVaultSource() (*vaultSource, error) {
	prefix, vault, bao := "VAULT_", a.getenv("VAULT_ADDR"), a.getenv("BAO_ADDR")
	if vault == "" && bao != "" {
		prefix = "BAO_"
	} else if bao != "" && bao != vault {
		return nil, usagef("VAULT_ADDR and BAO_ADDR name different servers; unset one")
	}
	env := func(name string) string { return strings.TrimSpace(a.getenv(prefix + name)) }
	address, err := url.Parse(strings.TrimRight(env("ADDR"), "/"))
	if err != nil || address.Host == "" || address.Scheme != "https" && address.Scheme != "http" {
		return nil, usagef("set %sADDR to the URL of the source, such as https://vault.example.org:8200", prefix)
	}
	token := env("TOKEN")
	if home := a.home(); token == "" && home != "" {
		saved, _ := readFile("token", filepath.Join(home, ".vault-token"), tokenFileBytes) // a proxy may need no token
		token = strings.TrimSpace(string(saved))
	}
	header := http.Header{"X-Vault-Request": {"true"}}
	for name, value := range map[string]string{"X-Vault-Token": token, "X-Vault-Namespace": env("NAMESPACE")} {
		if value != "" {
			header.Set(name, value)
		}
	}
	config, err := a.sourceTLS(prefix, env)
	if err != nil {
		return nil, err
	}
	return &vaultSource{address: address, header: header, timeout: a.timeout, client: &http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, MaxIdleConnsPerHost: migrationWorkers + 1,
		},
		// net/http would pass the token on to any host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

func (a *app) sourceTLS(prefix string, env func(string) string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: env("TLS_SERVER_NAME")}
	var files []string
	if env("CACERT") != "" {
		files, config.RootCAs = []string{env("CACERT")}, x509.NewCertPool()
	} else if env("CAPATH") != "" {
		files, _ = filepath.Glob(filepath.Join(env("CAPATH"), "[^.]*")) // with no file, no server is trusted
		config.RootCAs = x509.NewCertPool()
	}
	for _, name := range files {
		data, err := readFile("CA", name, caFileBytes)
		if err == nil {
			data, err = a.parseCA(data)
		}
		if err != nil {
			return nil, fmt.Errorf("%sCACERT or %[1]sCAPATH: %w", prefix, err)
		}
		config.RootCAs.AppendCertsFromPEM(data)
	}
	if env("CLIENT_CERT") != "" || env("CLIENT_KEY") != "" {
		pair, err := tls.LoadX509KeyPair(env("CLIENT_CERT"), env("CLIENT_KEY"))
		if err != nil {
			return nil, fmt.Errorf("%sCLIENT_CERT and %[1]sCLIENT_KEY: %w", prefix, withoutPath(err))
		}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config, nil
}

// list returns the entries of a directory.
func (s *vaultSource) list(ctx context.Context, path string) ([]string, error) {
	var data struct{ Keys []string }
	err := s.get(ctx, path, "list=true", &data)
	if missingAtSource(err) { // Vault has no empty directories
		return nil, nil
	}
	return data.Keys, err
}

// get decodes the member "data" of a response. It waits while the source limits the rate or catches up.
func (s *vaultSource) get(ctx context.Context, path, query string, data any) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	status, body, err := s.send(ctx, path, query)
	for wait := 50 * time.Millisecond; status == http.StatusTooManyRequests || status == http.StatusPreconditionFailed; {
		time.Sleep(wait)
		wait = min(2*wait, time.Second)
		status, body, err = s.send(ctx, path, query)
	}
	defer clear(body)
	if err != nil {
		return &hintError{
			err:  fmt.Errorf("read from the source: %w", err),
			hint: "check VAULT_ADDR, VAULT_CACERT and VAULT_CLIENT_CERT, then repeat the command",
		}
	}
	var response struct {
		Data   json.RawMessage
		Errors []string
	}
	invalid := json.Unmarshal(body, &response) // its errors may quote a value
	defer clear(response.Data)
	reason := cmp.Or(strings.Join(strings.Fields(strings.Join(response.Errors, "; ")), " "), http.StatusText(status))
	text := stripControlChars(fmt.Sprintf("the source returned status %d for %s: %.300s", status, path, reason))
	switch {
	case status == http.StatusTemporaryRedirect || status > http.StatusInternalServerError:
		return &hintError{err: errors.New(text), hint: "set VAULT_ADDR to the active node, then repeat the command"}
	case status != http.StatusOK:
		return &sourceError{status, text}
	case invalid != nil || json.Unmarshal(response.Data, data) != nil:
		return &sourceError{status, "the source's response is invalid or larger than 64 MiB"}
	}
	return nil
}

func (s *vaultSource) send(ctx context.Context, path, query string) (status int, body []byte, err error) {
	target := *s.address
	target.Path, target.RawQuery = target.Path+"/v1/"+path, query
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return 0, nil, err
	}
	request.Header = s.header.Clone()
	response, err := s.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(response.Body, transitBackupBytes))
	return response.StatusCode, body, err
}

// sourceMount is a secrets engine of the source.
type sourceMount struct {
	Path    string // ends with a slash
	Type    string
	Options struct{ Version string }
	// only is the selected directory or key, with a final slash. It is empty for the whole mount.
	only string
}

func (m sourceMount) name() string { return strings.TrimSuffix(m.Path, "/") }

func (m sourceMount) isKV() bool { return m.Type == "kv" || m.Type == "generic" }

// mounts returns the mounts that contain the given paths, or else all that hold a user's data.
func (s *vaultSource) mounts(ctx context.Context, paths []string) (list []sourceMount, err error) {
	for _, path := range paths {
		var m sourceMount
		path = strings.Trim(path, "/")
		if err := s.get(ctx, "sys/internal/ui/mounts/"+path, "", &m); err != nil {
			return nil, withSourceHint(err, "check the name of the mount, VAULT_TOKEN and VAULT_NAMESPACE")
		}
		var ok bool
		if m.only, ok = strings.CutPrefix(path+"/", m.Path); !ok || m.Path == "" {
			return nil, usagef("%q does not start with a mount; give a namespace in VAULT_NAMESPACE", path)
		}
		list = append(list, m)
	}
	if len(paths) > 0 {
		return list, nil
	}
	var all map[string]sourceMount
	if err := s.get(ctx, "sys/mounts", "", &all); err != nil {
		return nil, withSourceHint(err, "check VAULT_TOKEN; if it cannot read sys/mounts, name the mounts")
	}
	for path, m := range all {
		builtIn := []string{"system", "identity", "cubbyhole", "agent_registry"}
		if m.Path = path; !slices.Contains(builtIn, strings.TrimPrefix(m.Type, "ns_")) {
			list = append(list, m)
		}
	}
	slices.SortFunc(list, func(a, b sourceMount) int { return cmp.Compare(a.Path, b.Path) })
	return list, nil
}

func withSourceHint(err error, hint string) error {
	if _, ok := errors.AsType[*sourceError](err); ok {
		return &hintError{err: err, hint: hint}
	}
	return err
}

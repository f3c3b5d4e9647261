package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"cryptoserve/api/wire"
)

const (
	defaultTimeout          = 30 * time.Second
	defaultMaxResponseBytes = 32 << 20
	requestIDHeader         = "X-Request-Id"
)

// Config configures a Client. Only Server is required.
type Config struct {
	// Server is the base URL, "https://host" or "https://host:port". For a cluster, list the nodes separated by commas.
	// The client uses the ready node with the lowest latency and fails over to the others.
	Server string
	// Discover makes the client learn the addresses of the cluster's service name, nodes and standbys from the responses
	// to its calls. It uses a learned address only while no server in Server is up, and only after the address has
	// passed a readiness probe with the same trusted CAs. Discover is implied if Server lists several URLs. Leave it
	// false to address one particular node.
	Discover bool
	// Learned holds the base URLs that an earlier client learned; see OnDiscovery. They are used like learned addresses
	// until the cluster reports its current ones. Setting Learned implies Discover.
	Learned []string
	// OnDiscovery, if set, receives the addresses that the cluster reports, even if Discover is false. It runs during a
	// call, about once per second at most, and possibly concurrently.
	OnDiscovery func(Addresses)
	// OnWarning, if set, receives each distinct warning in the server's responses once, such as that of a policy with
	// the enforcement "warn". It runs during a call, possibly concurrently. Package sdk logs with slog by default.
	OnWarning func(warning string)
	// CA holds the PEM certificates of the trusted CAs. If it is nil, Roots is used.
	CA []byte
	// CASource describes the origin of the CA field's certificates, such as a file name. It is optional and appears in
	// certificate errors.
	CASource string
	// Roots is an alternative to CA. If both are nil, the system roots are used.
	Roots *x509.CertPool
	// Token supplies the access token. If it is nil, only unauthenticated methods such as Refresh and State work.
	Token TokenSource
	// Retry configures retries. The zero value selects the defaults.
	Retry Retry
	// Timeout limits a call, including its retries and a token refresh. The default is 30 s. For streams, Timeout is an
	// idle timeout. Backups, rehearsals and restores have no default. Once all nodes have been silent for this long,
	// calls fail immediately; see Outages in the package documentation.
	Timeout time.Duration
	// KeygenTimeout replaces Timeout for calls that may generate a key pair in the HSM, such as CreateKey. The default is
	// Timeout if that is set, and otherwise wire.KeygenTimeout, which leaves the deadline to the node.
	KeygenTimeout time.Duration
	// OnKeygen, if set, runs when an attempt at such a call begins, for example to show progress. The function that it
	// returns runs when the attempt ends.
	OnKeygen func(ctx context.Context) (done func())
	// MaxAnswerBytes limits the size of a response. The default, 32 MiB, is larger than any API response
	// except a restore plan with more than the default detail.
	MaxAnswerBytes int64
	// UserAgent is sent with each request. The default is "cryptoserve-go".
	UserAgent string
	// Transport, if set, replaces the default transport. It is then responsible for certificate verification; CA and
	// Roots are not used.
	Transport http.RoundTripper
}

// Client calls the API of one server or cluster over pooled HTTP/1.1 connections with TLS 1.2 or later. It is safe for
// concurrent use.
type Client struct {
	server           string // scheme and host, no trailing slash
	nodes            *nodePool
	silence          *silence
	discovery        *discovery // nil if the client does not ask for the cluster's addresses
	extraAttempts    bool       // Retry.Attempts is the default; see hasExtraAttempt
	http             *http.Client
	token            TokenSource
	retry            Retry
	timeout          time.Duration
	keygenTimeout    time.Duration
	longTimeout      time.Duration
	onKeygen         func(context.Context) func()
	maxResponseBytes int64
	userAgent        string
	caSource         string // empty if unknown
	warnings         *warningFilter
	now              func() time.Time
}

// New validates the configuration and returns a Client. It does not connect.
func New(cfg Config) (*Client, error) {
	server, nodes, err := newNodePool(cfg.Server)
	if err != nil {
		return nil, err
	}
	roots, err := rootPool(cfg)
	if err != nil {
		return nil, err
	}
	retry, err := cfg.Retry.withDefaults()
	if err != nil {
		return nil, err
	}
	if cfg.Timeout < 0 || cfg.KeygenTimeout < 0 || cfg.MaxAnswerBytes < 0 {
		return nil, errors.New("client: KeygenTimeout, Timeout and MaxAnswerBytes must not be negative")
	}
	c := &Client{
		server:           server,
		nodes:            nodes,
		silence:          &silence{created: time.Now()},
		extraAttempts:    cfg.Retry.Attempts == 0,
		token:            cfg.Token,
		retry:            retry,
		timeout:          orDefault(cfg.Timeout, defaultTimeout),
		keygenTimeout:    cmp.Or(cfg.KeygenTimeout, cfg.Timeout, wire.KeygenTimeout),
		longTimeout:      cmp.Or(cfg.Timeout, wire.NoTimeout),
		onKeygen:         cfg.OnKeygen,
		maxResponseBytes: orDefault(cfg.MaxAnswerBytes, int64(defaultMaxResponseBytes)),
		userAgent:        orDefault(cfg.UserAgent, "cryptoserve-go"),
		caSource:         cfg.CASource,
		warnings:         &warningFilter{report: cfg.OnWarning},
		now:              time.Now,
	}
	if c.discovery, err = newDiscovery(&cfg, nodes); err != nil {
		return nil, err
	}
	if cfg.Transport != nil {
		c.caSource = "" // the transport has its own CAs
	} else if roots == nil {
		c.caSource = "system roots"
	}
	transport := cfg.Transport
	if transport == nil {
		transport = &http.Transport{
			Proxy:               http.ProxyFromEnvironment,
			DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
			TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
			TLSHandshakeTimeout: 10 * time.Second,
			MaxIdleConnsPerHost: 64,
			IdleConnTimeout:     60 * time.Second,
			DisableCompression:  true,

			OnProxyConnectResponse: proxyRejection,
		}
	}
	c.http = &http.Client{
		Transport: transport,
		// The API never redirects, and following a redirect could leak plaintext and the token to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return c, nil
}

// proxyRejection returns an error that names the HTTP proxy if the proxy rejects a CONNECT request. net/http would
// report only the status text.
func proxyRejection(_ context.Context, proxy *url.URL, _ *http.Request, response *http.Response) error {
	if response.StatusCode == http.StatusOK {
		return nil
	}
	return fmt.Errorf("the proxy %s (HTTPS_PROXY) returned status %d; add the node to NO_PROXY to connect directly",
		proxy.Host, response.StatusCode)
}

// Timeout returns the time limit of an ordinary call.
func (c *Client) Timeout() time.Duration { return c.timeout }

// WithTimeout returns a copy of c with a different Config.Timeout for ordinary calls, and no Retry.AttemptTimeout. The
// copy shares c's connections.
func (c *Client) WithTimeout(timeout time.Duration) *Client {
	other := *c
	other.timeout = orDefault(timeout, defaultTimeout)
	other.retry.AttemptTimeout = 0
	return &other
}

// WithToken returns a copy of c that uses a different TokenSource. The copy shares c's connections.
func (c *Client) WithToken(source TokenSource) *Client {
	other := *c
	other.token = source
	return &other
}

// TokenSource returns the source of the client's tokens, or nil if it has none.
func (c *Client) TokenSource() TokenSource { return c.token }

// CloseIdleConnections closes idle pooled connections, including those shared with Clients returned by WithToken.
func (c *Client) CloseIdleConnections() { c.http.CloseIdleConnections() }

func baseURL(server string) (string, error) {
	u, err := url.Parse(server)
	switch {
	case err != nil, u.Host == "", u.Hostname() == "":
		return "", fmt.Errorf("server %q is not a URL such as https://node-1:8443", server)
	case u.Scheme != "https":
		return "", fmt.Errorf("server %q must start with https://", server)
	case u.User != nil, u.RawQuery != "", u.Fragment != "", u.Path != "" && u.Path != "/":
		return "", fmt.Errorf("server URL must contain only a host and port, such as https://%s", u.Host)
	}
	return "https://" + u.Host, nil
}

func rootPool(cfg Config) (*x509.CertPool, error) {
	if cfg.CA == nil {
		return cfg.Roots, nil
	}
	if cfg.Roots != nil {
		return nil, errors.New("client: set CA or Roots, not both")
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(cfg.CA) {
		return nil, errors.New("CA contains no PEM certificate that can be parsed; convert PKCS#7 with " +
			"'openssl pkcs7 -print_certs' and PKCS#12 with 'openssl pkcs12 -nokeys'")
	}
	return pool, nil
}

func orDefault[T comparable](value, fallback T) T {
	var zero T
	if value == zero {
		return fallback
	}
	return value
}

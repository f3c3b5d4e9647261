package signin

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"time"
)

const (
	maxResponseBytes = 1 << 20
	maxHeaderBytes   = 64 << 10
)

// newClient returns the HTTP client for one provider. It does not follow redirects, so requests go only to the URLs
// that the provider published. It rejects responses longer than maxResponseBytes.
func newClient(next *outageTracker, ready func() error, timeout time.Duration) *http.Client {
	return &http.Client{
		Transport:     limitedTransport{ready: ready, next: next},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       timeout,
	}
}

func newTransport(roots *x509.CertPool, timeout time.Duration) *outageTracker {
	return &outageTracker{Transport: &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		TLSClientConfig:        &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout:    timeout,
		MaxResponseHeaderBytes: maxHeaderBytes,
		MaxIdleConns:           4,
		IdleConnTimeout:        time.Minute,
		ForceAttemptHTTP2:      true,
	}}
}

// limitedTransport limits the size of each response body, after decompression.
type limitedTransport struct {
	ready func() error // see ProviderConfig.Ready
	next  *outageTracker
}

func (b limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.ready != nil {
		if err := b.ready(); err != nil {
			return nil, err
		}
	}
	resp, err := b.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	return resp, nil
}

// CloseIdleConnections forwards http.Client.CloseIdleConnections to the underlying transport.
func (b limitedTransport) CloseIdleConnections() { b.next.CloseIdleConnections() }

// drain discards and closes a response body so that the connection can be reused.
func drain(body io.ReadCloser) {
	_, _ = io.Copy(io.Discard, body)
	_ = body.Close()
}

package compat

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Client returns an HTTP client that trusts the CA certificate in a node's directory. now is the node's clock, by which
// it issues its certificate.
func Client(dir string, now func() time.Time) (*http.Client, error) {
	pem, err := os.ReadFile(filepath.Join(dir, "ca.pem")) // #nosec G304 -- caller-supplied path
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, errors.New("ca.pem contains no certificate")
	}
	config := &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS13, Time: now}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config}}, nil
}

// withCertificate returns a copy of a Client that presents the certificate in pem, which also has the private key.
func withCertificate(c *http.Client, pem string) (*http.Client, error) {
	pair, err := tls.X509KeyPair([]byte(pem), []byte(pem))
	if err != nil {
		return nil, err
	}
	transport := c.Transport.(*http.Transport).Clone()
	transport.TLSClientConfig.Certificates, transport.DisableKeepAlives = []tls.Certificate{pair}, true
	return &http.Client{Transport: transport}, nil
}

// Send sends a request and returns the response status and body. If the node responds with 429 and Retry-After, Send
// waits and retries.
func (m *Manifest) Send(ctx context.Context, c *http.Client, url string, q *Request) (status int, answer []byte, err error) {
	if q.Certificate != "" {
		if c, err = withCertificate(c, m.Certificates[q.Certificate]); err != nil {
			return 0, nil, err
		}
	}
	if q.Path != kmipPath {
		return m.sendHTTP(ctx, c, url, q)
	}
	status, answer, err = m.sendHTTP(ctx, c, "https://"+m.at.kmip, q)
	return status, kmipItems(answer), err
}

func (m *Manifest) sendHTTP(ctx context.Context, c *http.Client, url string, q *Request) (int, []byte, error) {
	for deadline := time.Now().Add(2 * time.Minute); ; {
		r, err := http.NewRequestWithContext(ctx, q.Method, url+q.Path, bytes.NewReader(q.Body))
		if err != nil {
			return 0, nil, err
		}
		if len(q.Body) > 0 {
			r.Header.Set("Content-Type", "application/json")
		}
		for name, value := range q.Header {
			r.Header.Set(name, value)
		}
		switch {
		case q.As == "":
		case strings.HasPrefix(q.Path, vaultPath):
			r.Header.Set("X-Vault-Token", m.Tokens[q.As])
		default:
			r.Header.Set("Authorization", "Bearer "+m.Tokens[q.As])
		}
		resp, err := c.Do(r)
		if err != nil {
			return 0, nil, err
		}
		answer, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			return 0, nil, err
		}
		wait, err := strconv.Atoi(resp.Header.Get("Retry-After"))
		if q.AwaitsKeyStore && resp.StatusCode == http.StatusServiceUnavailable && time.Now().Before(deadline) {
			wait = 1
		} else if resp.StatusCode != http.StatusTooManyRequests || err != nil {
			return resp.StatusCode, answer, nil
		}
		select {
		case <-time.After(time.Duration(wait) * time.Second):
		case <-ctx.Done():
			return 0, nil, ctx.Err()
		}
	}
}

// Check sends a request and returns an error if the response differs from the recorded one.
func (m *Manifest) Check(ctx context.Context, c *http.Client, url string, q *Request) error {
	status, answer, err := m.Send(ctx, c, url, q)
	switch {
	case err != nil:
		return err
	case status != q.Status:
		return fmt.Errorf("status %d, want %d: %.300s", status, q.Status, answer)
	case q.Answer == nil && !bytes.Equal(answer, q.Bytes):
		return fmt.Errorf("the response (%d bytes) differs from the recorded response (%d bytes)", len(answer), len(q.Bytes))
	case q.Answer == nil:
		return nil
	}
	lacks, err := MissingFields(answer, q.Answer, proseOf(q.Path)...)
	if err == nil && len(lacks) > 0 {
		err = errors.New(strings.Join(lacks, "; "))
	}
	return err
}

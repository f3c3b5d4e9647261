package clustertest

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"
)

// Caller sends requests to one server and reports their outcomes. It never retries, because a retry could take effect
// twice or outside the recorded interval. It is safe for concurrent use.
type Caller struct {
	kept  *http.Client // for POST and PUT; reuses connections
	fresh *http.Client // for GET; no keep-alive, so net/http never retries
}

// maxResponseBytes exceeds the size of any response in these tests.
const maxResponseBytes = 16 << 20

// NewCaller returns a Caller that trusts roots and applies timeout to each request. Pass nil roots for a server without
// TLS.
func NewCaller(roots *x509.CertPool, timeout time.Duration) *Caller {
	transport := func(keep bool) *http.Client {
		return &http.Client{
			Timeout: timeout,
			Transport: &http.Transport{
				TLSClientConfig:   &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13},
				DisableKeepAlives: !keep, MaxIdleConnsPerHost: 64, IdleConnTimeout: timeout,
			},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
	}
	return &Caller{kept: transport(true), fresh: transport(false)}
}

// Close closes idle connections.
func (c *Caller) Close() { c.kept.CloseIdleConnections() }

// Response is the result of a request. Status is 0 if no complete response arrived. Sent reports whether any part of
// the request may have reached the server.
type Response struct {
	Status int
	Body   []byte
	Sent   bool
	Err    error
}

// Do sends a request. A non-nil body is encoded as JSON, and a non-empty token is sent as a bearer token.
func (c *Caller) Do(ctx context.Context, method, url, token string, body any) Response {
	var reply Response
	var sent atomic.Bool
	var attempts atomic.Int32
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { attempts.Add(1) },
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	})
	client := c.kept
	if method == http.MethodGet {
		client = c.fresh
	}
	var content io.Reader
	if body != nil {
		raw, err := json.Marshal(body)
		if err != nil {
			return Response{Err: err}
		}
		content = bytes.NewReader(raw)
	}
	r, err := http.NewRequestWithContext(ctx, method, url, content)
	if err != nil {
		return Response{Err: err}
	}
	r.GetBody = nil // prevents net/http from replaying the request
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	answer, err := client.Do(r) // #nosec G704 -- the URL is the test's
	reply.Sent = sent.Load()
	if err != nil {
		reply.Err = err
		return reply
	}
	raw, err := io.ReadAll(io.LimitReader(answer.Body, maxResponseBytes))
	if err = errors.Join(err, answer.Body.Close()); err != nil {
		reply.Err = err
		return reply
	}
	// On a keep-alive connection that the server has closed, net/http repeats a GET and hides the failure.
	if method == http.MethodGet && attempts.Load() > 1 {
		reply.Err = errors.New("the connection was lost, and net/http repeated the request")
		return reply
	}
	reply.Status, reply.Body = answer.StatusCode, raw
	return reply
}

// Result classifies the response. A 4xx status or a failure to connect is a definite rejection. Any other non-2xx
// result has an unknown outcome, because a node may return 503 after proposing a write.
func (r Response) Result() Result {
	switch {
	case r.Status >= 200 && r.Status < 300:
		return Result{Outcome: OK, Detail: r.detail()}
	case r.Status >= 400 && r.Status < 500 || r.Status == 0 && !r.Sent:
		return Result{Outcome: Refused, Detail: r.detail()}
	default:
		return Result{Outcome: Unknown, Detail: r.detail()}
	}
}

// detail returns the status and the RFC 9457 problem code, or an abbreviated error.
func (r Response) detail() string {
	if r.Status == 0 {
		switch text := fmt.Sprint(r.Err); {
		case !r.Sent:
			return "no connection"
		case strings.Contains(text, "Timeout"), strings.Contains(text, "deadline"):
			return "no answer in time"
		default:
			return "connection lost"
		}
	}
	var problem struct {
		Code string `json:"code"`
	}
	if r.Status >= 300 && json.Unmarshal(r.Body, &problem) == nil && problem.Code != "" {
		return fmt.Sprintf("%d %s", r.Status, problem.Code)
	}
	return fmt.Sprint(r.Status)
}

// Read decodes the body of a successful response.
func Read[T any](r Response) (out T, err error) {
	if r.Status < 200 || r.Status >= 300 {
		return out, fmt.Errorf("clustertest: answer %s: %w", r.detail(), errors.Join(r.Err, errors.New(string(r.Body))))
	}
	return out, json.Unmarshal(r.Body, &out)
}

// failure returns nil for a successful response, and otherwise an error that describes it.
func (r Response) failure() error {
	if r.Result().Outcome == OK {
		return nil
	}
	return fmt.Errorf("%s %s", r.detail(), bytes.TrimSpace(r.Body))
}

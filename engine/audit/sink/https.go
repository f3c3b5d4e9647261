package sink

import (
	"bytes"
	"context"
	"crypto/fips140"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/redact"
	"cryptoserve/engine/sensitive"
)

// HTTPS is a Target that sends batches of records in POST requests. Each request has an Idempotency-Key header of the
// form NODE/FIRST-LAST-HASH, which stays the same if the same batch is resent.
type HTTPS struct {
	URL  string
	Body Body
	// TLS returns the client TLS configuration. If TLS is nil, the default configuration is used. The TLS, Token and
	// Key functions are called again after each delivery failure, so the files that they read can be replaced while the
	// node is running.
	TLS func() (*tls.Config, error)
	// Token returns the credential that follows Scheme in the Authorization header. If nil, the header is omitted.
	Token  func() (sensitive.Bytes, error)
	Scheme string
	// Key returns the key for an HMAC-SHA-256 of the body, which is sent as sha256=HEX in the Audit-Signature header.
	// If nil, the header is omitted.
	Key func() (sensitive.Bytes, error)
	// FIPS decides whether a weak Key is rejected.
	FIPS algs.Mode
	// OrgID is the Loki tenant, which is sent in the X-Scope-OrgID header. If empty, the header is omitted.
	OrgID string
}

// maxHTTPResponse limits the size of a collector's response. A bulk API returns a result for every record.
const maxHTTPResponse = 4 << 20

const (
	// maxReason is how many bytes of a collector's error response are checked for secrets to redact. Only the first 200
	// characters of the result are logged.
	maxReason = 4 << 10
	// maxFailure is the maximum length in bytes of an HTTP client error that is logged as is. A longer error may quote
	// the collector's response, so it is replaced with errBadResponse.
	maxFailure = 512
)

func (t *HTTPS) open(_ context.Context, o options) (collector, error) {
	c := &httpsCollector{HTTPS: t, encoder: encoder{format: o.format, node: o.node, started: o.started}, timeout: o.timeout}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: o.timeout, IdleConnTimeout: time.Minute, ForceAttemptHTTP2: true,
	}
	var err error
	if t.TLS != nil {
		transport.TLSClientConfig, err = t.TLS()
	}
	if t.Token != nil && err == nil {
		c.token, err = t.Token()
	}
	if t.Key != nil && err == nil {
		c.key, err = t.Key()
		if err == nil {
			err = t.checkKey(c.key)
		}
	}
	if err != nil {
		c.zeroize()
		return nil, err
	}
	c.client = &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return c, nil
}

func (t *HTTPS) checkKey(key sensitive.Bytes) error {
	switch {
	case strength.Secret(key.Len()) == "":
		return nil
	case fips140.Enforced(): // hmac.New would panic
		return fmt.Errorf("the HMAC key is too short for GODEBUG=fips140=only; use at least %d bytes", strength.MinSecretBytes)
	case t.FIPS == algs.Enabled:
		return fmt.Errorf("the HMAC key is too short for FIPS mode; use at least %d bytes", strength.MinSecretBytes)
	default:
		return nil
	}
}

func (*HTTPS) ackDelay() time.Duration { return 0 }

type httpsCollector struct {
	*HTTPS
	client     *http.Client
	encoder    encoder
	timeout    time.Duration
	token, key sensitive.Bytes
	body       []byte
}

func (c *httpsCollector) send(ctx context.Context, records []record) (int, error) {
	c.body = bodies[c.Body].add(c.body[:0], &c.encoder, records)
	n, err := c.post(ctx, records, "")
	if c.Body == Loki && rejectsTimestamp(err) {
		c.body = addLateStream(c.body[:0], &c.encoder, records)
		return c.post(ctx, records, "/late")
	}
	return n, err
}

// post sends c.body, which holds the given records. variant is appended to the Idempotency-Key.
func (c *httpsCollector) post(ctx context.Context, records []record, variant string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	kind := &bodies[c.Body]
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL, bytes.NewReader(c.body))
	if err != nil {
		return 0, c.failure(err)
	}
	request.Header.Set("Content-Type", kind.mediaType)
	request.Header.Set("User-Agent", "cryptoserve")
	if len(records) > 0 { // a probe has none
		request.Header.Set("Idempotency-Key", c.batchName(records)+variant)
	}
	if c.OrgID != "" {
		request.Header.Set("X-Scope-OrgID", c.OrgID)
	}
	if c.token.Len() > 0 {
		request.Header.Set("Authorization", c.Scheme+" "+string(c.token.Reveal()))
	}
	if c.key.Len() > 0 {
		mac := hmac.New(sha256.New, c.key.Reveal())
		mac.Write(c.body)
		request.Header.Set("Audit-Signature", "sha256="+hex.EncodeToString(mac.Sum(nil)))
	}
	response, err := c.client.Do(request)
	if err != nil {
		return 0, c.failure(err)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxHTTPResponse))
	_ = response.Body.Close()
	if token := c.token.Reveal(); len(token) > 0 { // the response may echo the request
		body = bytes.ReplaceAll(body, token, []byte("[token withheld]"))
	}
	switch status := response.StatusCode; {
	case status/100 == 2 && kind.taken == nil: // the response body is irrelevant
		return len(records), nil
	case err != nil:
		return 0, c.failure(err)
	case status/100 == 2:
		return kind.taken(body, len(records))
	case status/100 == 3: // following a redirect could leak the token to another host
		return 0, fmt.Errorf("the collector returned a redirect (%d); set the sink's URL to the redirect target", status)
	case isRejection(status):
		return 0, rejectedError{fmt.Sprintf("the collector returned %d%s", status, reason(body))}
	default:
		return 0, fmt.Errorf("the collector returned %d%s", status, reason(body))
	}
}

func (c *httpsCollector) batchName(records []record) string {
	last := &records[len(records)-1]
	hash := hashOf(last.line) // include the hash, because a rolled-back log reuses sequence numbers
	name := fmt.Sprintf("%s/%d-%d-%x", c.encoder.node, records[0].sequence, last.sequence, hash[:idHashBytes])
	if records[0].rejected != "" {
		name += "/refused" // a placeholder needs a different Idempotency-Key than the rejected record
	}
	return name
}

// reason formats a collector's error response for logging, redacted and truncated.
func reason(body []byte) string {
	text := strings.TrimSpace(string(body[:min(len(body), maxReason)]))
	if text == "" {
		return ""
	}
	return fmt.Sprintf(": %.200q", redact.Text(text))
}

func (c *httpsCollector) ended() <-chan struct{} { return nil } // the next request opens a new connection

func (c *httpsCollector) close() {
	c.client.CloseIdleConnections()
	c.zeroize()
}

func (c *httpsCollector) zeroize() {
	c.token.Destroy()
	c.key.Destroy()
}

var errBadResponse = errors.New("the collector's response could not be read")

// failure removes the parts of an HTTP client error that may contain a credential: the URL and any quoted response.
func (c *httpsCollector) failure(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	text, token := err.Error(), string(c.token.Reveal())
	if len(text) > maxFailure || token != "" && strings.Contains(text, token) {
		return errBadResponse
	}
	return err
}

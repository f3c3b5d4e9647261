package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/api/wire"
)

const (
	jsonType   = "application/json"
	streamType = "application/octet-stream"
	linesType  = "application/x-ndjson"
)

// operation describes an API request.
type operation struct {
	method string
	endpoint
	body any // nil: no body
	// authenticated reports whether the request carries the access token. Other requests omit the token to limit its
	// exposure.
	authenticated bool
	// repeatable reports whether the operation is safe to execute twice.
	repeatable bool
	// generatesKey marks an operation that may wait for the HSM to generate a key pair.
	generatesKey bool
	// longRunning marks an operation whose duration grows with the number of records.
	longRunning bool
	// blocksCalls marks a token refresh, which is not repeatable but must not wait for an unresponsive node, because
	// other calls wait for it. The node is probed first. If it stops responding afterward, the refresh fails.
	blocksCalls bool
	// acceptUnavailable, if true, treats a 503 response with a JSON body as a normal result instead of an error.
	acceptUnavailable bool
	// acceptNoContent, if true, treats a 204 response as a success with a zero result.
	acceptNoContent bool
	// mediaType is the type of a non-JSON response, which is stored undecoded in a *[]byte. Empty means JSON.
	mediaType string
	// approval, if set, receives the pending approval request of a 202 response.
	approval *wire.Approval
}

// isLong reports whether the operation is exempt from the default timeout.
func (op *operation) isLong() bool { return op.longRunning || op.generatesKey }

// endpoint holds an API path, or the error that occurred while building the path.
type endpoint struct {
	path string // URL-escaped
	err  error
}

// missingNameErrors maps a collection in an API path, such as "keys", to the error message for a call that omits the
// item's name or ID.
var missingNameErrors = map[string]string{
	"approvals": "an approval request ID is required", "contexts": "a context name is required",
	"device-requests": "a device request ID is required", "invitations": "an invitation ID is required", "key-imports": "a key import ID is required",
	"key-versions": "a key version ID is required", "keys": "a key name is required",
	"policies": "a policy name is required", "sessions": "a session ID is required", "users": "a user ID is required",
}

// apiPath returns the endpoint /api/v1/collection/parts[0]/parts[1]/... The first part is an item's name or ID and is
// URL-escaped; the other parts are used as they are.
func apiPath(collection string, parts ...string) endpoint {
	path := "/api/v1/" + collection
	for i, part := range parts {
		if i == 0 {
			if part == "" || part == "." || part == ".." {
				problem := orDefault(missingNameErrors[collection], "a name or ID is required for "+collection)
				return endpoint{err: missingNameError(problem)}
			}
			part = url.PathEscape(part)
		}
		path += "/" + part
	}
	return endpoint{path: path}
}

// get makes an authenticated GET request.
func get[T any](ctx context.Context, c *Client, from endpoint) (T, error) {
	return call[T](ctx, c, operation{method: http.MethodGet, endpoint: from, authenticated: true, repeatable: true})
}

// compute calls an operation under /api/v1/crypto. All of these operations are safe to retry.
func compute[T any](ctx context.Context, c *Client, name string, body any) (T, error) {
	return call[T](ctx, c, operation{
		method: http.MethodPost, endpoint: apiPath("crypto/" + name), body: body, authenticated: true, repeatable: true,
	})
}

// post returns an authenticated POST operation that is not safe to execute twice.
func post(to endpoint, body any) operation {
	return operation{method: http.MethodPost, endpoint: to, body: body, authenticated: true}
}

// call executes an operation with retries and decodes the response.
func call[T any](ctx context.Context, c *Client, op operation) (T, error) {
	if isReplacement(op.body) {
		return replace[T](ctx, c, op)
	}
	return execute[T](ctx, c, op)
}

// execute is like call, and sends the body as it is.
func execute[T any](ctx context.Context, c *Client, op operation) (T, error) {
	var answer, none T
	if op.err != nil {
		return none, op.err
	}
	var body requestBody
	if op.body != nil {
		var err error
		if body, err = encodeRequest(op.body); err != nil {
			return none, fmt.Errorf("client: encode request: %w", err)
		}
	}
	defer body.release()

	ctx, err := c.admit(ctx)
	if err != nil {
		return none, err
	}

	if err := c.sendWithRetries(ctx, op, body, &answer); err != nil {
		return none, err
	}
	return answer, nil
}

// attempt sends the request once and decodes the response into out. It returns the node that it chose, which is nil if
// the attempt failed earlier. The last attempt of a call is never abandoned.
func (c *Client) attempt(
	ctx context.Context, op operation, body requestBody, out any, deadline time.Time, last bool,
) (*clusterNode, error) {
	if limit := c.retry.AttemptTimeout; limit > 0 && !op.isLong() && limit < time.Until(deadline) {
		deadline = time.Now().Add(limit)
	}
	if op.generatesKey && c.onKeygen != nil {
		defer c.onKeygen(ctx)()
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	// Get the token first, because a refresh may find that the preferred node is down.
	token, err := c.accessToken(ctx, op)
	if err != nil {
		return nil, err
	}
	on, node := c.pickNode(ctx)
	if node != nil && op.blocksCalls && !last && c.nodes.several() {
		if reason := c.nodes.reasonToLeave(ctx, c, node); reason != nil {
			return node, &ConnectError{Server: node.server, Err: reason}
		}
	}

	watch := &nodeWatch{client: c, node: node, last: last, abandonSent: op.repeatable || op.blocksCalls}
	watch.patient = !op.repeatable || strings.HasPrefix(op.path, "/health/") // a health route describes this node
	watch.brief = !watch.patient && !op.isLong()

	err = on.send(watch.start(ctx, cancel), op, token, body, out, &watch.sent)
	if watch.stop(ctx, err) {
		if connect, ok := errors.AsType[*ConnectError](err); ok {
			connect.Err = watch.reason
		}
	}
	return node, err
}

// send makes one HTTP request to c.server. sent reports whether the request has obtained a connection.
func (c *Client) send(
	ctx context.Context, op operation, token string, body requestBody, out any, sent *atomic.Bool,
) error {
	req, err := c.newRequest(ctx, op, token, nil)
	if err != nil {
		return err
	}
	if op.body != nil {
		body.attach(req)
		req.Header.Set("Content-Type", jsonType)
	}
	resp, err := c.do(req)
	if err != nil {
		return &ConnectError{Server: c.server, Sent: sent.Load(), Err: c.withCASource(withoutURL(err))}
	}
	defer func() { _ = resp.Body.Close() }() // close errors do not affect the result

	buffer, release := borrowBuffer(resp, out)
	defer release()
	answer, err := c.readBodyInto(buffer, resp)
	if err != nil {
		return err
	}
	if op.acceptNoContent && resp.StatusCode == http.StatusNoContent {
		return nil
	}
	media := mediaType(resp)
	if op.approval != nil && resp.StatusCode == http.StatusAccepted {
		out = op.approval
	}
	succeeded := resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusCreated ||
		resp.StatusCode == http.StatusAccepted && op.approval != nil ||
		op.acceptUnavailable && resp.StatusCode == http.StatusServiceUnavailable && media == jsonType
	if !succeeded {
		return withRejectedCredential(parseProblem(resp.StatusCode, resp.Header, answer, c.now()), req)
	}
	if media != cmp.Or(op.mediaType, jsonType) {
		return fmt.Errorf("client: %w: media type is %q; check the server address", ErrAnswer, sanitize(media))
	}
	recordFence(ctx, resp.Header)
	recordReceipt(ctx, resp.Header)
	if raw, ok := out.(*[]byte); ok && op.mediaType != "" {
		*raw = answer
		return checkDownload(resp, answer)
	}
	if err := decodeResponse(answer, out); err != nil {
		if err := checkEncoding(resp); err != nil {
			return err
		}
		return fmt.Errorf("client: %w: %s", ErrAnswer, describeJSONError(err))
	}
	c.warnings.addResponse(out)
	return nil
}

// withoutURL removes the *url.Error wrapper from err, because its message would repeat the URL that ConnectError
// already reports.
func withoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}

// withCASource adds the source of the trusted CAs, such as a file name, to a certificate verification error. It returns
// other errors unchanged.
func (c *Client) withCASource(err error) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && c.caSource != "" {
		return fmt.Errorf("%w (trusted CAs: %s)", err, c.caSource)
	}
	return err
}

// readBody reads a whole response body into memory.
func (c *Client) readBody(resp *http.Response) ([]byte, error) { return c.readBodyInto(nil, resp) }

// readBodyInto is like readBody, but it reuses buffer if that is large enough.
func (c *Client) readBodyInto(buffer []byte, resp *http.Response) ([]byte, error) {
	answer, err := readAll(reserve(buffer, resp.ContentLength), io.LimitReader(resp.Body, c.maxResponseBytes+1))
	if err != nil {
		return nil, &ConnectError{Server: c.server, Sent: true, Err: err}
	}
	if int64(len(answer)) > c.maxResponseBytes {
		return nil, fmt.Errorf("client: %w: body exceeds %d bytes", ErrAnswer, c.maxResponseBytes)
	}
	return answer, nil
}

// mediaType returns the media type of a response, or "" if it cannot be parsed.
func mediaType(resp *http.Response) string {
	if resp.Header.Get("Content-Type") == jsonType { // fast path
		return jsonType
	}
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	return media
}

// accessToken returns the token for one attempt, or "" if the operation is not authenticated.
func (c *Client) accessToken(ctx context.Context, op operation) (string, error) {
	if !op.authenticated {
		return "", nil
	}
	if c.token == nil {
		return "", ErrNoToken
	}
	token, err := c.token.Token(withoutLabel(ctx)) // a new token serves all callers
	if err == nil && !isValidBearerToken(token) {
		return "", ErrNoToken
	}
	return token, err
}

// newRequest builds a request, except for its Content-Type.
func (c *Client) newRequest(ctx context.Context, op operation, token string, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, op.method, c.server+op.path, body)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	req.Header.Set("User-Agent", c.userAgent)
	req.Header.Set("Accept", cmp.Or(op.mediaType, jsonType)+", "+ProblemType)
	if op.mediaType != "" {
		req.Header.Set("Accept-Encoding", "identity")
	}
	if !op.authenticated {
		return req, nil
	}
	req.Header.Set("Authorization", "Bearer "+token)
	sendLabel(ctx, req.Header)
	sendDigest(ctx, req.Header) // replaces a labeled ID
	sendManifestMark(ctx, req.Header)
	sendAwaitRevocations(ctx, req.Header)
	if plan, ok := ctx.Value(planKey{}).(string); ok && op.method != http.MethodGet {
		if plan == "" {
			return nil, errEmptyPlan
		}
		req.Header.Set(wire.PlanHeader, plan)
	}
	return req, nil
}

// describeJSONError describes a decoding error without quoting the input, which may contain plaintext.
func describeJSONError(err error) string {
	if wrongType, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Sprintf("field %q has the wrong type", wrongType.Field)
	}
	return "body is not the expected JSON"
}

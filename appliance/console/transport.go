package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
)

// localTransport is an http.RoundTripper that calls the node's API handler in process. Each API request carries the
// browser's address and counts against the resource quota of the browser's connection.
type localTransport struct{ api http.Handler }

var errResponseAborted = errors.New("the API aborted the response")

func (t localTransport) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	v := requestFrom(r.Context())
	in := r.Clone(r.Context())
	in.RequestURI, in.RemoteAddr, in.Host = r.URL.RequestURI(), v.r.RemoteAddr, v.r.Host
	in.Proto, in.ProtoMajor, in.ProtoMinor = v.r.Proto, v.r.ProtoMajor, v.r.ProtoMinor // the API's resource quotas depend on the HTTP version
	if in.Body == nil {
		in.Body = http.NoBody
	}
	for _, name := range []string{"X-Forwarded-For", "X-Forwarded-Host"} { // the API accepts them only from trusted proxies
		if forwarded := v.r.Header[name]; forwarded != nil {
			in.Header[name] = forwarded
		}
	}
	if agent := v.r.UserAgent(); agent != "" {
		in.Header.Set("User-Agent", agent)
	}
	if v.inBackground() {
		in.Header.Set(backgroundHeader, "1")
	}

	if isWrite(r) {
		v.sentWrite.Store(true)
	}

	out := &responseBuffer{header: http.Header{}, status: http.StatusOK, browser: v.w}
	defer func() {
		if isWrite(r) && !isDryRun(r) && !out.rejected() {
			v.mayHaveWritten.Store(true)
		}

		if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // a panic value is compared as net/http does
			err = errResponseAborted
		} else if p != nil {
			panic(p)
		}
	}()
	t.api.ServeHTTP(out, in)
	for _, cookie := range out.header["Set-Cookie"] { // forward sign-in and sign-out cookies
		v.w.Header().Add("Set-Cookie", cookie)
	}
	return &http.Response{
		Status: http.StatusText(out.status), StatusCode: out.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: out.header, Body: io.NopCloser(&out.body), ContentLength: int64(out.body.Len()), Request: r,
	}, nil
}

// isDryRun reports whether a request only asks for a preview.
func isDryRun(r *http.Request) bool {
	if r.GetBody == nil {
		return false
	}

	var options struct {
		DryRun bool `json:"dry_run"`
	}
	body, err := r.GetBody()
	return err == nil && json.NewDecoder(body).Decode(&options) == nil && options.DryRun
}

// responseBuffer is an http.ResponseWriter that buffers the response.
type responseBuffer struct {
	header  http.Header
	status  int
	body    bytes.Buffer
	browser http.ResponseWriter
}

// rejected reports whether the response guarantees that the request had no effect.
func (a *responseBuffer) rejected() bool {
	if a.status < http.StatusInternalServerError {
		return a.status >= http.StatusBadRequest
	}

	var problem wire.Problem
	return json.Unmarshal(a.body.Bytes(), &problem) == nil && problem.Code == fault.StaleReplica.Code()
}

// SetWriteDeadline lets a slow API operation, such as key generation, extend the deadline of the page that waits for
// it.
func (a *responseBuffer) SetWriteDeadline(deadline time.Time) error {
	return http.NewResponseController(a.browser).SetWriteDeadline(deadline)
}

func (a *responseBuffer) Header() http.Header         { return a.header }
func (a *responseBuffer) WriteHeader(status int)      { a.status = status }
func (a *responseBuffer) Write(p []byte) (int, error) { return a.body.Write(p) }

// sessionToken is a client.TokenSource that returns the token from the browser's session cookie.
type sessionToken struct{}

func (sessionToken) Token(ctx context.Context) (string, error) { return requestFrom(ctx).token(), nil }

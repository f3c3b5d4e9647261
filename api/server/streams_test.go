package server_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/tools/dev/testenv"
)

const octetStream = "application/octet-stream"

// segment is the plaintext size of a segment of a stream.
const segment = 64 << 10

func zeros(n int) string { return string(make([]byte, n)) }

// encryptStream returns a stream that the engine encrypted directly.
func (f *fixture) encryptStream(plaintext string) string {
	f.tb.Helper()
	var out strings.Builder
	in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
	f.Check(f.Engine.Encryption.EncryptStream(f.tb.Context(), f.appCall(), in, strings.NewReader(plaintext), writeTo(&out)))
	return out.String()
}

// decryptStream decrypts a stream directly in the engine.
func (f *fixture) decryptStream(ciphertext []byte, associatedData string) string {
	f.tb.Helper()
	var out strings.Builder
	in := &encryption.StreamRequest{Context: "user-pii", AssociatedData: []byte(associatedData), Length: -1}
	f.Check(f.Engine.Encryption.DecryptStream(f.tb.Context(), f.appCall(), in, bytes.NewReader(ciphertext), writeTo(&out)))
	return out.String()
}

func writeTo(w io.Writer) encryption.Begin {
	return func(encryption.StreamInfo) (io.Writer, error) { return w, nil }
}

// stream creates a streaming request. A negative length omits Content-Length.
func (f *fixture) stream(tb testing.TB, path string, body io.Reader, length int64, edit ...func(*http.Request)) *http.Request {
	tb.Helper()
	r := f.request(tb, "POST", path+"?context=user-pii", "")
	r.Header.Set("Content-Type", octetStream)
	r.ContentLength = length
	var ok bool
	if r.Body, ok = body.(io.ReadCloser); !ok {
		r.Body = io.NopCloser(body)
	}
	if length == 0 {
		r.Body = http.NoBody
	}
	for _, e := range edit {
		e(r)
	}
	return r
}

// streamOf creates a streaming request with a known length.
func (f *fixture) streamOf(tb testing.TB, path, body string, edit ...func(*http.Request)) *http.Request {
	tb.Helper()
	return f.stream(tb, path, strings.NewReader(body), int64(len(body)), edit...)
}

// pipeBody is a request body made of a fixed prefix followed by a pipe. The client closes it when it abandons the
// request.
type pipeBody struct {
	io.Reader
	*io.PipeReader
}

func (o pipeBody) Read(p []byte) (int, error) { return o.Reader.Read(p) }

// openBody returns a pipeBody and the writer for the rest of it.
func openBody(t *testing.T, first string) (io.ReadCloser, *io.PipeWriter) {
	t.Helper()
	r, w := io.Pipe()
	t.Cleanup(func() { w.Close() })
	return pipeBody{io.MultiReader(strings.NewReader(first), r), r}, w
}

// bothProtocols runs a test over HTTP/1.1 and over HTTP/2.
func bothProtocols(t *testing.T, test func(t *testing.T, http2 bool)) {
	t.Helper()
	for name, http2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) { test(t, http2) })
	}
}

func TestStreams(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		f.mustRun(warnAlways, strings.NewReplacer("advice", "more", "a warning", "another").Replace(warnAlways))
		client := f.newClient(t, http2)
		for _, size := range []int{0, 1, 1000, segment, 1 << 20} {
			for _, announced := range []bool{true, false} {
				plaintext := bytes.Repeat([]byte("0123456789abcdef"), size/16+1)[:size]
				length := func(n int) int64 {
					if announced {
						return int64(n)
					}
					return -1
				}
				withAAD := func(r *http.Request) { r.Header.Set("X-Associated-Data", b64("row 7")) }
				a := send(t, client, f.stream(t, encryptPath, bytes.NewReader(plaintext), length(size), withAAD))
				if a.StatusCode != http.StatusOK || (a.ProtoMajor == 2) != http2 {
					t.Fatalf("%d bytes: %s with %d bytes", size, a.Status, len(a.body))
				}
				f.checkStreamHeaders(t, a)
				if got := a.Header["X-Warning"]; len(got) != 2 || !strings.Contains(got[0], "a warning") {
					t.Errorf("warnings %q", got)
				}
				if f.decryptStream(a.body, "row 7") != string(plaintext) {
					t.Errorf("%d bytes: the ciphertext is of another plaintext", size)
				}

				a = send(t, client, f.stream(t, decryptPath, bytes.NewReader(a.body), length(len(a.body)), withAAD))
				if a.StatusCode != http.StatusOK || !bytes.Equal(a.body, plaintext) {
					t.Fatalf("%d bytes back: %s with %d bytes", size, a.Status, len(a.body))
				}
				f.checkStreamHeaders(t, a)
				if a.Header.Get("X-Rewrap") != "false" {
					t.Errorf("X-Rewrap is %q", a.Header.Get("X-Rewrap"))
				}
			}
		}
	})
}

// checkStreamHeaders checks the headers and trailers of a complete stream.
func (f *fixture) checkStreamHeaders(t *testing.T, a response) {
	t.Helper()
	for name, want := range map[string]string{
		"Content-Type": octetStream, "X-Key-Id": f.keyID, "X-Algorithm": "AES-256-GCM", "X-Format": "4",
		"Cache-Control":          "no-store, no-transform",
		"X-Content-Type-Options": "nosniff", "Audit-Receipt": "", "Content-Length": "", "X-Stream-Status": "",
	} {
		if got := a.Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	receipt := f.Audit.Last(t).Receipt.String() // the record for the end of the stream
	if a.Trailer.Get("X-Stream-Status") != "complete" || a.Trailer.Get("Audit-Receipt") != receipt {
		t.Errorf("the trailer is %v", a.Trailer)
	}
}

// TestStreamsAreFullDuplex checks that output is returned before the whole input has been sent.
func TestStreamsAreFullDuplex(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		// A segment is decrypted once the next one has begun.
		ciphertext := f.encryptStream(zeros(5 * segment))
		piece := len(ciphertext) / 5
		body, writer := openBody(t, ciphertext[:len(ciphertext)-3*piece])
		resp, err := f.rawClient(t, http2).Do(f.stream(t, decryptPath, body, -1))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		for i := range 3 {
			if _, err := io.WriteString(writer, ciphertext[len(ciphertext)-(3-i)*piece:][:piece]); err != nil {
				t.Fatal(err)
			}
			// Read the segment except for the part that may still be buffered.
			if _, err := io.CopyN(io.Discard, resp.Body, segment-8<<10); err != nil {
				t.Fatalf("piece %d: %v", i, err)
			}
		}
		writer.Close()
		rest, err := io.Copy(io.Discard, resp.Body)
		if err != nil || rest != 2*segment+3*8<<10 || resp.Trailer.Get("X-Stream-Status") != "complete" {
			t.Errorf("the rest has %d bytes: %v, trailer %v", rest, err, resp.Trailer)
		}
	})
}

// TestWriteAllThenRead simulates the many HTTP clients that read nothing until they have sent the whole body, with more
// data than the network buffers hold.
func TestWriteAllThenRead(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		dir := t.TempDir()
		f := newFixture(t, func(c *server.Config) { c.SpoolDir = dir })
		body, writer := openBody(t, "")
		resp, err := f.rawClient(t, http2).Do(f.stream(t, encryptPath, body, -1))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		piece, sent := make([]byte, segment), sha256.New()
		const pieces = 512 // 32 MiB
		for i := range pieces {
			for j := range piece {
				piece[j] = byte(i + j>>8)
			}
			sent.Write(piece)
			if _, err := writer.Write(piece); err != nil {
				t.Fatalf("piece %d: %v", i, err)
			}
		}
		writer.Close()
		ciphertext, err := io.ReadAll(resp.Body)
		if err != nil || resp.Trailer.Get("X-Stream-Status") != "complete" {
			t.Fatalf("%d bytes came back: %v, trailer %v", len(ciphertext), err, resp.Trailer)
		}
		if sha256.Sum256([]byte(f.decryptStream(ciphertext, ""))) != [32]byte(sent.Sum(nil)) {
			t.Error("the ciphertext is of another plaintext")
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
	})
}

func TestRanges(t *testing.T) {
	t.Parallel()
	const plaintext = "0123456789"
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		client, ciphertext := f.newClient(t, http2), f.encryptStream(plaintext)
		f.mustRun(rotatePII)
		for value, c := range map[string]struct {
			status         int
			body, contents string
		}{
			"bytes=0-9":                      {206, plaintext, "bytes 0-9/10"},
			"bytes=0-":                       {206, plaintext, "bytes 0-9/10"},
			"Bytes=2-4":                      {206, "234", "bytes 2-4/10"},
			"bytes=9-9":                      {206, "9", "bytes 9-9/10"},
			"bytes=007-100":                  {206, "789", "bytes 7-9/10"},
			"bytes=3-99999999999999999999":   {206, "3456789", "bytes 3-9/10"},
			"bytes=10-":                      {416, "range-not-satisfiable", ""},
			"bytes=11-12":                    {416, "range-not-satisfiable", ""},
			"bytes=9223372036854775807-":     {416, "range-not-satisfiable", ""},
			"bytes=99999999999999999999-":    {416, "range-not-satisfiable", ""},
			"bytes=-3":                       {400, "malformed-request", ""},
			"bytes=-":                        {400, "malformed-request", ""},
			"bytes=4-2":                      {400, "malformed-request", ""},
			"bytes=1-2,4-5":                  {400, "malformed-request", ""},
			"bytes=1-2-3":                    {400, "malformed-request", ""},
			"bytes= 1-2":                     {400, "malformed-request", ""},
			"bytes=+1-2":                     {400, "malformed-request", ""},
			"bytes=0x1-2":                    {400, "malformed-request", ""},
			"bytes=1":                        {400, "malformed-request", ""},
			"bytes":                          {400, "malformed-request", ""},
			"":                               {400, "malformed-request", ""},
			"items=1-2,4-5":                  {200, plaintext, ""},
			"bytes=00000000000000000000001-": {206, plaintext[1:], "bytes 1-9/10"},
		} {
			t.Run(value, func(t *testing.T) {
				ranged := func(r *http.Request) { r.Header["Range"] = []string{value} }
				a := send(t, client, f.streamOf(t, decryptPath, ciphertext, ranged))
				if a.StatusCode != c.status {
					t.Fatalf("got %s: %s, want %d", a.Status, a.body, c.status)
				}
				if c.status >= http.StatusBadRequest {
					if p := a.problem(t); p.Code != c.body || (c.status == 400 && (len(p.Errors) != 1 || p.Errors[0].Field != "Range")) {
						t.Errorf("the problem is %s", a.body)
					}
					return
				}
				if string(a.body) != c.body || a.Header.Get("Content-Range") != c.contents ||
					c.status == http.StatusPartialContent && a.ContentLength != int64(len(c.body)) {
					t.Errorf("%q, Content-Range %q, Content-Length %d", a.body, a.Header.Get("Content-Range"), a.ContentLength)
				}
				if a.Header.Get("Audit-Receipt")+a.Trailer.Get("Audit-Receipt") == "" || a.Header.Get("X-Key-Id") != f.keyID ||
					a.Header.Get("X-Rewrap") != "true" {
					t.Errorf("the headers are %v", a.Header)
				}
			})
		}
		// An empty plaintext has no satisfiable range.
		a := send(t, client, f.streamOf(t, decryptPath, f.encryptStream(""), withHeader("Range", "bytes=0-")))
		if a.StatusCode != http.StatusRequestedRangeNotSatisfiable {
			t.Errorf("a range of nothing: %s", a.Status)
		}
	})
}

// TestRangeOfALongStream has the client continue to send after the range. The response is complete, and the connection
// stays usable.
func TestRangeOfALongStream(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		client := f.newClient(t, http2)
		long, longer := f.encryptStream(strings.Repeat("x", 4<<20)), f.encryptStream(zeros(32<<20))
		for range 3 {
			a := send(t, client, f.streamOf(t, decryptPath, long, withHeader("Range", "bytes=5-9")))
			if a.StatusCode != http.StatusPartialContent || string(a.body) != "xxxxx" {
				t.Errorf("a range near the beginning: %s: %s", a.Status, a.body)
			}
			if status := sendAllFirst(t, f, http2, longer, "bytes=5-9"); status != http.StatusPartialContent {
				t.Errorf("a client that sends all first: status %d", status)
			}
		}
	})
}

func TestBadStreams(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	query := func(q string) func(*http.Request) { return func(r *http.Request) { r.URL.RawQuery = q } }
	header := func(name string, values ...string) func(*http.Request) {
		return func(r *http.Request) { r.Header[name] = values }
	}
	for name, c := range map[string]struct {
		path   string
		edit   func(*http.Request)
		status int
		code   string
		field  string
		action rbac.Action
	}{
		"no query":             {encryptPath, query(""), 400, "malformed-request", "", rbac.EncryptStream},
		"another parameter":    {encryptPath, query("a=b"), 400, "malformed-request", "", rbac.EncryptStream},
		"one more parameter":   {encryptPath, query("context=user-pii&a=b"), 400, "malformed-request", "", rbac.EncryptStream},
		"context twice":        {encryptPath, query("context=user-pii&context=user-pii"), 400, "malformed-request", "", rbac.EncryptStream},
		"broken query":         {encryptPath, query("context=%zz"), 400, "malformed-request", "", rbac.EncryptStream},
		"semicolon":            {encryptPath, query("context=user-pii;a=b"), 400, "malformed-request", "", rbac.EncryptStream},
		"long context":         {encryptPath, query("context=" + strings.Repeat("a", 129)), 400, "malformed-request", "context", rbac.EncryptStream},
		"token in the query":   {encryptPath, query("context=user-pii&access_token=" + f.token), 400, "malformed-request", "", rbac.EncryptStream},
		"AAD not base64":       {encryptPath, header("X-Associated-Data", "s3cret!"), 400, "malformed-request", "X-Associated-Data", rbac.EncryptStream},
		"AAD of URLs":          {decryptPath, header("X-Associated-Data", "_-_-"), 400, "malformed-request", "X-Associated-Data", rbac.DecryptStream},
		"AAD twice":            {decryptPath, header("X-Associated-Data", "AA==", "AA=="), 400, "malformed-request", "X-Associated-Data", rbac.DecryptStream},
		"range of encryption":  {encryptPath, header("Range", "bytes=0-1"), 400, "malformed-request", "Range", rbac.EncryptStream},
		"two ranges":           {decryptPath, header("Range", "bytes=0-1", "bytes=0-1"), 400, "malformed-request", "Range", rbac.DecryptStream},
		"compressed":           {encryptPath, header("Content-Encoding", "gzip"), 415, "unsupported-media-type", "", rbac.EncryptStream},
		"no token":             {decryptPath, header("Authorization"), 401, "unauthenticated", "", rbac.DecryptStream},
		"two media types":      {encryptPath, header("Content-Type", octetStream, "text/plain"), 400, "malformed-request", "", rbac.Encrypt},
		"another media type":   {encryptPath, header("Content-Type", octetStream+"s"), 400, "malformed-request", "", rbac.Encrypt},
		"range, length hidden": {decryptPath, func(r *http.Request) { r.Header.Set("Range", "bytes=0-1"); r.ContentLength = -1 }, 411, "length-required", "", rbac.DecryptStream},
	} {
		t.Run(name, func(t *testing.T) {
			before := f.performed()
			a := send(t, f.client, f.stream(t, c.path, strings.NewReader("!abc"), 4, c.edit))
			p := a.problem(t)
			if a.StatusCode != c.status || p.Code != c.code || f.performed() != before {
				t.Fatalf("got %s: %s, want %d %s and no operation performed", a.Status, a.body, c.status, c.code)
			}
			if c.field != "" && (len(p.Errors) != 1 || p.Errors[0].Field != c.field) {
				t.Errorf("the errors are %+v, want one of %s", p.Errors, c.field)
			}
			if got := f.Audit.Last(t); got.Action != string(c.action) {
				t.Errorf("recorded %+v", got)
			}
			if strings.Contains(string(a.body), "s3cret") || strings.Contains(string(a.body), f.token) {
				t.Errorf("the answer quotes a value: %s", a.body)
			}
		})
	}
	t.Run("other letters and a parameter of the media type", func(t *testing.T) {
		a := send(t, f.client, f.stream(t, encryptPath, strings.NewReader("abc"), 3, header("Content-Type", "Application/Octet-Stream; a=b")))
		if a.StatusCode != http.StatusOK || f.decryptStream(a.body, "") != "abc" {
			t.Errorf("got %s: %s, want 200 with a ciphertext of abc", a.Status, a.body)
		}
	})
	t.Run("HTTP/1.0", func(t *testing.T) {
		conn, err := tls.Dial("tcp", f.address, &tls.Config{RootCAs: f.roots, MinVersion: tls.VersionTLS13})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := fmt.Fprintf(conn, "POST %s?context=user-pii HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\n"+
			"Content-Length: 3\r\n\r\nabc", encryptPath, f.token, octetStream); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != http.StatusBadRequest {
			t.Errorf("got %s, want 400", resp.Status)
		}
	})
}

// TestStreamsThatFailEarly checks that a stream that fails before its first output byte returns a normal error without
// waiting for the rest of the body. Waiting would take an hour with these limits.
func TestStreamsThatFailEarly(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t, func(c *server.Config) {
			c.Limits.ReadTimeout, c.Limits.StreamIdle = time.Hour, time.Hour
			c.Limits.LingerFor(time.Hour) // sending 32 MiB is slow on a busy host
		})
		client := f.newClient(t, http2)
		client.Timeout = 10 * time.Minute
		for name, body := range map[string]io.Reader{
			"decryption": io.MultiReader(strings.NewReader("?"), zeroReader{}),
			"policy":     zeroReader{}, "held open": openPipe(t),
		} {
			r := f.stream(t, decryptPath, body, -1)
			if name != "decryption" {
				r.URL.RawQuery = "context=forbidden"
			}
			a := send(t, client, r)
			want := map[bool]int{true: 400, false: 403}[name == "decryption"]
			if a.StatusCode != want || a.Header.Get("Audit-Receipt") == "" || a.ContentLength != int64(len(a.body)) {
				t.Errorf("%s: got %s: %s, want %d with an audit receipt and an exact Content-Length",
					name, a.Status, a.body, want)
			}
			if !http2 && !a.Close {
				t.Errorf("%s: the connection stays open", name)
			}
		}
		// A client that reads only after sending everything also gets the error, provided it finishes sending soon.
		for range 5 {
			if status := sendAllFirst(t, f, http2, "?"+strings.Repeat("x", 32<<20), "bytes=0-"); status != http.StatusBadRequest {
				t.Errorf("a client that sends all first: status %d", status)
			}
		}
		if a := send(t, client, f.stream(t, encryptPath, strings.NewReader("a"), 1)); a.StatusCode != http.StatusOK {
			t.Errorf("the next stream: %s", a.Status)
		}
	})
}

// sendAllFirst decrypts a range of a stream and returns the response status. Over HTTP/1.1 it sends the whole body
// before reading.
func sendAllFirst(t *testing.T, f *fixture, http2 bool, body, part string) int {
	t.Helper()
	if http2 {
		ranged := func(r *http.Request) { r.Header.Set("Range", part) }
		return send(t, f.rawClient(t, true), f.stream(t, decryptPath, strings.NewReader(body), int64(len(body)), ranged)).StatusCode
	}
	conn, err := tls.Dial("tcp", f.address, &tls.Config{RootCAs: f.roots, MinVersion: tls.VersionTLS13})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "POST %s?context=user-pii HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\n"+
		"Range: %s\r\nContent-Length: %d\r\n\r\n%s", decryptPath, f.token, octetStream, part, len(body), body); err != nil {
		t.Errorf("the body: %v", err)
		return 0
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Error(err)
		return 0
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		t.Error(err)
	}
	return resp.StatusCode
}

// zeroReader is a body that never ends.
type zeroReader struct{}

func (zeroReader) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// openPipe returns a body that never produces data.
func openPipe(t *testing.T) io.ReadCloser {
	r, w := io.Pipe()
	t.Cleanup(func() { w.Close() })
	return r
}

// TestRejectedStreamIsNotSent checks that a client using Expect: 100-continue, as curl does, is denied before sending
// the body.
func TestRejectedStreamIsNotSent(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun("POST " + piiPath + "/disable")
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: f.roots, MinVersion: tls.VersionTLS13}, ExpectContinueTimeout: time.Hour}
	t.Cleanup(transport.CloseIdleConnections)
	a := send(t, &http.Client{Transport: transport},
		f.stream(t, encryptPath, unreadableBody{t}, 1<<30, func(r *http.Request) {
			r.Header.Set("Expect", "100-continue")
		}))
	if a.StatusCode != http.StatusForbidden {
		t.Errorf("got %s: %s, want 403", a.Status, a.body)
	}
}

// TestStreamWithExpectContinue checks that an accepted stream is sent after 100 Continue.
func TestStreamWithExpectContinue(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		for _, path := range []string{encryptPath, decryptPath} {
			transport := &http.Transport{
				TLSClientConfig: &tls.Config{RootCAs: f.roots, MinVersion: tls.VersionTLS13}, ExpectContinueTimeout: time.Hour, ForceAttemptHTTP2: http2,
			}
			t.Cleanup(transport.CloseIdleConnections)
			body := f.encryptStream(zeros(3 * segment))
			a := send(t, &http.Client{Transport: transport}, f.stream(t, path, strings.NewReader(body), int64(len(body)), func(r *http.Request) {
				r.Header.Set("Expect", "100-continue")
			}))
			if a.StatusCode != http.StatusOK || len(a.body) < 3*segment || a.Trailer.Get("X-Stream-Status") != "complete" {
				t.Errorf("%s: %s with %d bytes, trailer %v", path, a.Status, len(a.body), a.Trailer)
			}
		}
	})
}

// TestTruncatedDownload checks that an aborted response never appears complete and has no completion trailer.
func TestTruncatedDownload(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		for name, ranged := range map[string]bool{"whole": false, "range": true} {
			for _, panics := range []bool{false, true} {
				f := newFixture(t)
				body := []byte(f.encryptStream(zeros(3 * segment)))
				if panics {
					f.onRequest("cut", func() { panic("test") })
				} else {
					body[2*segment+segment/2] ^= 1
				}
				r := f.streamOf(t, decryptPath, string(body), withRequestID("cut"))
				if ranged {
					r.Header.Set("Range", fmt.Sprintf("bytes=0-%d", 2*segment))
				}
				resp, err := f.rawClient(t, http2).Do(r)
				if err != nil {
					t.Fatal(err)
				}
				got, err := io.ReadAll(resp.Body)
				resp.Body.Close()
				if err == nil || resp.StatusCode >= 300 {
					t.Errorf("%s: %s with %d bytes, and no error", name, resp.Status, len(got))
				}
				if resp.Trailer.Get("X-Stream-Status") != "" {
					t.Errorf("%s: the trailer says %v", name, resp.Trailer)
				}
				waitFor(t, "a line in the log", func() bool {
					return strings.Contains(f.log.String(), map[bool]string{true: "stream failed", false: "stream interrupted"}[panics])
				})
				if panics {
					if got := f.Audit.Last(t); got.Action != string(rbac.DecryptStream) || got.Code != "internal" {
						t.Errorf("%s: recorded %+v", name, got)
					}
				}
				if a := send(t, f.newClient(t, http2), f.request(t, "GET", "/health/live", "")); a.StatusCode != http.StatusOK {
					t.Errorf("the next request: %s", a.Status)
				}
			}
		}
	})
}

// waitFor polls until the condition is true, and fails the test after one minute.
func waitFor(t *testing.T, what string, so func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !so(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not within a minute", what)
		}
	}
}

// TestInterruptedUpload checks that a client disconnect fails the stream in the engine.
func TestInterruptedUpload(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		for _, path := range []string{encryptPath, decryptPath} {
			before := f.rejected()
			ctx, cancel := context.WithCancel(t.Context())
			body, writer := openBody(t, f.encryptStream(zeros(8*segment)))
			resp, err := f.rawClient(t, http2).Do(f.stream(t, path, body, 1<<40).WithContext(ctx))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.CopyN(io.Discard, resp.Body, 4*segment); err != nil {
				t.Error(err)
			}
			cancel()
			if http2 { // this client notices the cancellation only between reads of the body
				writer.CloseWithError(context.Canceled)
			}
			if _, err := io.Copy(io.Discard, resp.Body); !errors.Is(err, context.Canceled) {
				t.Errorf("the client ended with %v", err)
			}
			resp.Body.Close()
			waitFor(t, "the end of the stream", func() bool { return f.rejected() == before+1 })
		}
	})
}

func TestStreamsAreBounded(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *server.Config) { c.Limits.Streams = 2 })
	other, third := f.asNewTenant("blog"), f.asNewTenant("wiki")
	entered, release := make(chan struct{}), make(chan struct{})
	f.onRequest("held", func() {
		entered <- struct{}{}
		<-release
	})
	answered := make(chan int)
	for i := range 2 {
		held := f.stream(t, encryptPath, strings.NewReader("a"), 1, func(r *http.Request) { r.Header.Set("X-Request-ID", "held") })
		if i == 1 {
			other(held)
		}
		go func() {
			resp, err := f.client.Do(held)
			if err != nil {
				t.Error(err)
				answered <- 0
				return
			}
			resp.Body.Close()
			answered <- resp.StatusCode
		}()
		<-entered
		a := send(t, f.client, f.stream(t, encryptPath, strings.NewReader("a"), 1))
		if p := a.problem(t); a.StatusCode != http.StatusTooManyRequests || p.Code != "rate-limited" {
			t.Errorf("a second stream of one subject, which may have half: %s: %s", a.Status, a.body)
		}
	}
	a := send(t, f.client, f.stream(t, encryptPath, strings.NewReader("a"), 1, third))
	if p := a.problem(t); a.StatusCode != http.StatusServiceUnavailable || p.Code != "unavailable" || !p.Retryable || a.Header.Get("Retry-After") == "" {
		t.Errorf("a third stream: %s: %s", a.Status, a.body)
	}
	if got := f.Audit.Last(t); got.Action != string(rbac.EncryptStream) || got.Code != "unavailable" {
		t.Errorf("recorded %+v", got)
	}
	if a := f.do(t, "POST", encryptPath, validEncryptBody); a.StatusCode != http.StatusOK {
		t.Errorf("a request that is no stream: %s", a.Status)
	}
	close(release)
	for range 2 {
		if status := <-answered; status != http.StatusOK {
			t.Errorf("a held stream: %d", status)
		}
	}
	waitFor(t, "a free place", func() bool {
		return send(t, f.client, f.stream(t, encryptPath, strings.NewReader("a"), 1)).StatusCode == http.StatusOK
	})
}

// TestUnsegmentedStreamsCountAgainstMemory checks that unsegmented frames, which the engine buffers in full, count
// against the request memory limit.
func TestUnsegmentedStreamsCountAgainstMemory(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	t.Parallel()
	f := newFixture(t, func(c *server.Config) { c.Limits.CryptoBodyBytes, c.Limits.RequestMemory = 1<<20, 8<<20 })
	frame := func(size int) response {
		return send(t, f.client, f.streamOf(t, decryptPath, f.encrypt("", "")+zeros(size)))
	}
	for range 3 { // repeat to check that memory is released
		if a := frame(4 << 20); a.StatusCode != http.StatusBadRequest || a.problem(t).Code != "decrypt-failed" {
			t.Errorf("a frame of 4 MiB: %s: %s", a.Status, a.body)
		}
		if a := frame(10 << 20); a.StatusCode != http.StatusServiceUnavailable || a.problem(t).Code != "unavailable" {
			t.Errorf("a frame of 10 MiB: %s: %s", a.Status, a.body)
		}
	}
	body := f.encryptStream(zeros(20 << 20))
	if a := send(t, f.client, f.stream(t, decryptPath, strings.NewReader(body), int64(len(body)))); a.StatusCode != http.StatusOK {
		t.Errorf("a stream of 20 MiB: %s: %s", a.Status, a.body)
	}

	nearTheEnd := withHeader("Range", "bytes=20000000-20000009")
	if a := send(t, f.client, f.streamOf(t, decryptPath, body, nearTheEnd)); a.StatusCode != http.StatusPartialContent {
		t.Errorf("a range near the end of that stream: %s: %s", a.Status, a.body)
	}
}

// TestStreamsTakeNoMemory checks that the combined client and server heap stays bounded while 256 MiB is streamed in
// both directions.
func TestStreamsTakeNoMemory(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t) // TestStreams runs the same code under the race detector, with less data
	const size, most = 256 << 20, 24 << 20
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		client := f.rawClient(t, http2)
		// Warm up so that long-lived allocations are part of the baseline.
		warmUp := send(t, client, f.stream(t, encryptPath, io.LimitReader(zeroReader{}, 4<<20), -1))
		if warmUp.StatusCode != http.StatusOK {
			t.Fatalf("got %v, want status 200", warmUp.Status)
		}
		heap := func() uint64 {
			runtime.GC()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return m.HeapAlloc
		}
		before, peak := heap(), uint64(0)
		resp, err := client.Do(f.stream(t, encryptPath, io.LimitReader(zeroReader{}, size), -1))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		for range 8 {
			if _, err := io.CopyN(io.Discard, resp.Body, size/8); err != nil {
				t.Fatal(err)
			}
			peak = max(peak, heap())
		}
		if rest, err := io.Copy(io.Discard, resp.Body); err != nil || rest == 0 ||
			resp.Trailer.Get("X-Stream-Status") != "complete" {
			t.Errorf("%d bytes remain: %v, trailer %v", rest, err, resp.Trailer)
		}
		if peak > before+most {
			t.Errorf("the heap grew from %d to %d KiB", before>>10, peak>>10)
		}
	})
}

// TestShutdownDuringAStream checks that Shutdown lets an active stream finish or aborts it at the deadline. Either way,
// the engine records the outcome before Shutdown returns.
func TestShutdownDuringAStream(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		for _, ends := range []bool{true, false} {
			f := newFixture(t, func(c *server.Config) { c.Limits.ShutdownGrace = time.Minute })
			f.Audit.OnAppend(func(r *audit.Record) error {
				if r.Result != audit.Started {
					time.Sleep(50 * time.Millisecond) // a slow disk, which Shutdown must wait for
				}
				return nil
			})
			body, writer := openBody(t, zeros(segment))
			resp, err := f.rawClient(t, http2).Do(f.stream(t, encryptPath, body, -1))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			var stopped atomic.Bool
			go func() {
				err := f.server.Shutdown(ctx)
				stopped.Store(true)
				done <- err
			}()
			waitUntilRefused(t, f.address)
			if stopped.Load() {
				t.Error("the server stopped with a stream running")
			}
			if ends {
				writer.Close()
			} else {
				cancel()
				if err := <-done; !errors.Is(err, context.Canceled) {
					t.Errorf("Shutdown: %v", err)
				}
				if n := f.rejected(); n != 1 {
					t.Errorf("Shutdown returned before the engine knew: %d streams broke off", n)
				}
			}
			_, err = io.Copy(io.Discard, resp.Body)
			if whole := err == nil && resp.Trailer.Get("X-Stream-Status") == "complete"; whole != ends {
				t.Errorf("whole is %v, want %v: %v", whole, ends, err)
			}
			resp.Body.Close()
			writer.Close()
			cancel()
			if ends {
				// The Shutdown context may already be canceled.
				if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
					t.Errorf("Shutdown: %v", err)
				}
			}
		}
	})
}

// unreadableBody fails the test if it is read.
type unreadableBody struct{ t *testing.T }

func (u unreadableBody) Read([]byte) (int, error) {
	u.t.Error("the body was sent")
	return 0, io.EOF
}

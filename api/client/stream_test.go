package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// echo streams the request body back as the response.
func echo(w http.ResponseWriter, r *http.Request, finish func(http.Header)) {
	h := w.Header()
	h.Set("Content-Type", streamType)
	h.Set("X-Key-Id", "key_x_1")
	h.Set("X-Algorithm", "AES-256-GCM")
	h.Set("X-Format", "4")
	h.Set("X-Rewrap", "true")
	h.Add("X-Warning", "one")
	h.Add("X-Warning", "two")
	h.Set("X-Request-Id", "req-1")
	h.Set("Trailer", "X-Stream-Status, Audit-Receipt")
	control := http.NewResponseController(w)
	_ = control.EnableFullDuplex()
	buf := make([]byte, 32<<10)
	for {
		n, err := r.Body.Read(buf)
		_, _ = w.Write(buf[:n])
		if err != nil {
			break
		}
	}
	finish(h)
}

func complete(h http.Header) {
	h.Set("X-Stream-Status", "complete")
	h.Set("Audit-Receipt", "node-1/7/00ff")
}

// pipe hides all methods of a reader except Read.
type pipe struct{ io.Reader }

func TestStream(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789abcdef"), 300_000) // 4.8 MB
	tests := []struct {
		name   string
		src    func() io.Reader
		length string // request Content-Length
		want   []byte
	}{
		{"seeker", func() io.Reader { return bytes.NewReader(data) }, strconv.Itoa(len(data)), data},
		{"seeker in its middle", func() io.Reader {
			r := bytes.NewReader(data)
			_, _ = r.Seek(5, io.SeekStart)
			return r
		}, strconv.Itoa(len(data) - 5), data[5:]},
		{"with a length", func() io.Reader { return bytes.NewBuffer(data) }, strconv.Itoa(len(data)), data},
		{"grown since it was measured", func() io.Reader { return wrongLengthReader{bytes.NewReader(data)} }, "10", data[:10]},
		{"pipe", func() io.Reader { return pipe{bytes.NewReader(data)} }, "-1", data},
		{"byte by byte", func() io.Reader { return iotest.OneByteReader(bytes.NewReader(data[:1000])) }, "-1", data[:1000]},
		{"data with the end", func() io.Reader { return iotest.DataErrReader(pipe{bytes.NewReader(data)}) }, "-1", data},
		{"empty", func() io.Reader { return strings.NewReader("") }, "-1", nil},
		{"empty, of known length", func() io.Reader { return new(bytes.Buffer) }, "-1", nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
				got := fmt.Sprintf("%s %s %s %s %d", r.Method, r.URL.RequestURI(), r.Header.Get("Content-Type"),
					r.Header.Get("X-Associated-Data"), r.ContentLength)
				if want := "POST /api/v1/crypto/encrypt?context=a+b%26c " + streamType + " YWFk " + tt.length; got != want {
					t.Errorf("got  %s\nwant %s", got, want)
				}
				if r.Header.Get("Authorization") != "Bearer "+testToken {
					t.Error("without the token")
				}
				echo(w, r, complete)
			})
			s, err := c.EncryptStream(t.Context(), "a b&c", []byte("aad"), tt.src())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = s.Close() }()
			got, err := io.ReadAll(s)
			if err != nil || !bytes.Equal(got, tt.want) {
				t.Fatalf("got %d bytes, %v; want %d", len(got), err, len(tt.want))
			}
			want := StreamInfo{
				KeyID: "key_x_1", Algorithm: "AES-256-GCM", Format: 4, Rewrap: true, Warnings: []string{"one", "two"}, RequestID: "req-1",
				Length: -1, Total: -1,
			}
			if fmt.Sprint(s.StreamInfo) != fmt.Sprint(want) || s.Receipt() != "node-1/7/00ff" {
				t.Errorf("got %+v, receipt %q", s.StreamInfo, s.Receipt())
			}
			if n, err := s.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
				t.Errorf("after the end: %d, %v", n, err)
			}
		})
	}
}

// TestCutStreams checks that a truncated stream never ends with io.EOF.
func TestCutStreams(t *testing.T) {
	tests := []struct {
		name   string
		finish func(http.Header)
		cause  error
		want   string
	}{
		{"connection broken", func(http.Header) { panic(http.ErrAbortHandler) }, io.ErrUnexpectedEOF, ""},
		{"no trailer", func(http.Header) {}, nil, "did not confirm that the stream is complete"},
		{"another status", func(h http.Header) { h.Set("X-Stream-Status", "failed") }, nil, `status "failed"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var attempts atomic.Int32
			c, server := serve(t, func(w http.ResponseWriter, r *http.Request) {
				attempts.Add(1)
				echo(w, r, tt.finish)
			})
			server.Config.ErrorLog = discard()
			data := strings.Repeat("x", 1<<20)
			var got bytes.Buffer
			info, n, err := c.DecryptTo(t.Context(), &got, "x", nil, strings.NewReader(data))
			if !errors.Is(err, ErrCut) || errors.Is(err, io.EOF) || !strings.Contains(err.Error(), tt.want) ||
				!strings.Contains(err.Error(), "request req-1") {
				t.Errorf("got %v, want ErrCut, not io.EOF, with %q and the request ID", err, tt.want)
			}
			if tt.cause != nil && !errors.Is(err, tt.cause) {
				t.Errorf("got %v, want the cause %v", err, tt.cause)
			}
			if n != int64(got.Len()) || n == 0 || info.KeyID != "key_x_1" || attempts.Load() != 1 {
				t.Errorf("%d bytes of %d, %+v after %d tries", n, got.Len(), info, attempts.Load())
			}
		})
	}
}

// earlyEndTransport is an http.RoundTripper that reads only the start of a request but marks its response complete.
type earlyEndTransport struct{}

func (earlyEndTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := io.CopyN(io.Discard, r.Body, 10); err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: 200, Header: http.Header{"Content-Type": {streamType}}, Trailer: http.Header{"X-Stream-Status": {"complete"}},
		Body: io.NopCloser(strings.NewReader("0123456789")), ContentLength: -1, Request: r,
	}, nil
}

func TestServerEndsEarly(t *testing.T) {
	c, err := New(Config{Server: "https://node", Token: StaticToken("t")})
	if err != nil {
		t.Fatal(err)
	}
	c.http.Transport = earlyEndTransport{}
	for name, src := range map[string]io.Reader{
		"pipe": pipe{endlessReader{}}, "seeker": strings.NewReader("0123456789a"), "seeker, sent": strings.NewReader("0123456789"),
	} {
		_, _, err := c.EncryptTo(t.Context(), io.Discard, "x", nil, src)
		if want := name != "seeker, sent"; errors.Is(err, ErrCut) != want {
			t.Errorf("%s: got %v, want ErrCut: %v", name, err, want)
		}
	}
}

type endlessReader struct{}

func (endlessReader) Read(p []byte) (int, error) { return len(p), nil }

func TestRange(t *testing.T) {
	const text = "0123456789"
	tests := []struct {
		name        string
		first, last int64
		spec        string
		header      string // response Content-Range
		body        string
		wantErr     error
		want        string // distinguishes the causes of ErrAnswer
	}{
		{"inside", 2, 4, "bytes=2-4", "bytes 2-4/10", "234", nil, ""},
		{"to the end", 7, -1, "bytes=7-", "bytes 7-9/10", "789", nil, ""},
		{"beyond the end", 7, 99, "bytes=7-99", "bytes 7-9/10", "789", nil, ""},
		{"total unknown", 7, 99, "bytes=7-99", "bytes 7-9/*", "789", nil, ""},
		{"another beginning", 2, 4, "bytes=2-4", "bytes 1-3/10", "123", ErrAnswer, "requested range"},
		{"longer", 2, 4, "bytes=2-4", "bytes 2-5/10", "2345", ErrAnswer, "requested range"},
		{"cut", 2, 4, "bytes=2-4", "bytes 2-4/10", "23", ErrCut, ""},
		{"without a range", 2, 4, "bytes=2-4", "", "234", ErrAnswer, "requested range"},
		{"bad range", 2, 4, "bytes=2-4", "bytes 4-2/10", "234", ErrAnswer, "requested range"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if got := r.Header.Get("Range"); got != tt.spec {
					t.Errorf("got %q, want %q", got, tt.spec)
				}
				_, _ = io.Copy(io.Discard, r.Body)
				w.Header().Set("Content-Type", streamType)
				if tt.header != "" {
					w.Header().Set("Content-Range", tt.header)
				}
				w.WriteHeader(http.StatusPartialContent)
				_, _ = io.WriteString(w, tt.body)
			})
			s, err := c.DecryptRange(t.Context(), "x", nil, strings.NewReader(text), tt.first, tt.last)
			var got []byte
			if err == nil {
				got, err = io.ReadAll(s)
				_ = s.Close()
			}
			switch {
			case tt.wantErr != nil && (!errors.Is(err, tt.wantErr) || !strings.Contains(err.Error(), tt.want)):
				t.Errorf("got %q, %v, want %v containing %q", got, err, tt.wantErr, tt.want)
			case tt.wantErr == nil && (err != nil || string(got) != tt.body || s.First != tt.first):
				t.Errorf("got %q at %d, %v", got, s.First, err)
			}
		})
	}
}

// TestRefusedStreams checks that an API error is returned while an endless source is being sent, whether or not the
// server has started reading.
func TestRefusedStreams(t *testing.T) {
	for _, reads := range []int64{0, 100_000} {
		c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.CopyN(io.Discard, r.Body, reads)
			writeProblem(t, w, 403, "algorithm-disallowed", false)
		})
		_, err := c.EncryptStream(t.Context(), "x", nil, endlessReader{})
		var problem *Error
		if !errors.As(err, &problem) || problem.Code != "algorithm-disallowed" {
			t.Errorf("after %d bytes: got %v", reads, err)
		}
	}
	for name, handler := range map[string]http.HandlerFunc{
		"web page": func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/html") },
		"wrong state": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", streamType)
			w.WriteHeader(206)
		},
	} {
		c, _ := serve(t, handler)
		if _, err := c.DecryptStream(t.Context(), "x", nil, strings.NewReader("y")); !errors.Is(err, ErrAnswer) {
			t.Errorf("%s: got %v, want ErrAnswer", name, err)
		}
	}
}

// TestStreamRetries checks that a stream is retried only if its source can be rewound or has not been read yet.
func TestStreamRetries(t *testing.T) {
	const text = "0123456789"
	tests := []struct {
		name      string
		src       func() io.Reader
		away      bool // the first dial fails
		wantTries int32
	}{
		{"seeker", func() io.Reader { return strings.NewReader(text) }, false, 2},
		{"seeker, not reached", func() io.Reader { return strings.NewReader(text) }, true, 2},
		{"pipe", func() io.Reader { return pipe{strings.NewReader(text)} }, false, 1},
		{"pipe, not reached", func() io.Reader { return pipe{strings.NewReader(text)} }, true, 2},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var attempts atomic.Int32
			c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if !tt.away && attempts.Add(1) == 1 {
					_, _ = io.Copy(io.Discard, r.Body)
					writeProblem(t, w, 503, "hsm-unavailable", true)
					return
				}
				echo(w, r, complete)
			})
			transport, ok := c.http.Transport.(*http.Transport)
			if !ok {
				t.Fatal("not an *http.Transport")
			}
			transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				if tt.away && attempts.Add(1) == 1 {
					return nil, errors.New("connection refused")
				}
				return new(net.Dialer).DialContext(ctx, network, address)
			}
			var got bytes.Buffer
			_, _, err := c.EncryptTo(t.Context(), &got, "x", nil, tt.src())
			if attempts.Load() != tt.wantTries || (err == nil) != (tt.wantTries == 2) || err == nil && got.String() != text {
				t.Errorf("%d tries, got %q, %v", attempts.Load(), got.String(), err)
			}
		})
	}
}

func TestBadSource(t *testing.T) {
	broken := errors.New("bad sector")
	tests := []struct {
		name  string
		src   io.Reader
		cause error
		want  string
	}{
		{"fails at once", pipe{iotest.ErrReader(broken)}, broken, ""},
		{"fails in its middle", pipe{io.MultiReader(strings.NewReader(strings.Repeat("x", 1<<20)), iotest.ErrReader(broken))}, broken, ""},
		{"shorter than it says", wrongLengthReader{strings.NewReader("abc")}, nil, "after 3 of 10 bytes"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c, server := serve(t, func(w http.ResponseWriter, r *http.Request) {
				buf := make([]byte, 1024)
				for {
					if _, err := r.Body.Read(buf); err != nil {
						panic(http.ErrAbortHandler) // as a node does for a truncated body
					}
				}
			})
			server.Config.ErrorLog = discard()
			_, _, err := c.EncryptTo(t.Context(), io.Discard, "x", nil, tt.src)
			var source *SourceError
			if !errors.As(err, &source) || tt.cause != nil && !errors.Is(err, tt.cause) ||
				!strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want a SourceError with cause %v (nil: any) containing %q", err, tt.cause, tt.want)
			}
		})
	}
}

type wrongLengthReader struct{ io.Reader }

func (wrongLengthReader) Len() int { return 10 }

// TestCloseEndsTheStream checks that closing a stream early ends the request.
func TestCloseEndsTheStream(t *testing.T) {
	ended := make(chan struct{})
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		defer close(ended)
		echo(w, r, complete)
	})
	s, err := c.EncryptStream(t.Context(), "x", nil, pipe{endlessReader{}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, s, 1<<20); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if _, err := s.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("read after close: %v", err)
	}
	<-ended
}

func TestContextEndsTheStream(t *testing.T) {
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) { echo(w, r, complete) })
	ctx, cancel := context.WithCancelCause(t.Context())
	s, err := c.EncryptStream(ctx, "x", nil, pipe{endlessReader{}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	cause := errors.New("had enough")
	cancel(cause)
	if _, err := io.Copy(io.Discard, s); !errors.Is(err, cause) {
		t.Errorf("got %v, want the cancellation cause", err)
	}
}

// slowTransport is an http.RoundTripper that delays its response.
type slowTransport struct{ first, each time.Duration }

func (s slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return nil, err
	}
	if err := sleep(r.Context(), s.first); err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: 200, Header: http.Header{"Content-Type": {streamType}}, Trailer: http.Header{"X-Stream-Status": {"complete"}},
		Body: io.NopCloser(&pausingReader{ctx: r.Context(), each: s.each, left: 10}), ContentLength: -1, Request: r,
	}, nil
}

type pausingReader struct {
	ctx  context.Context
	each time.Duration
	left int
}

func (p *pausingReader) Read(b []byte) (int, error) {
	if p.left == 0 {
		return 0, io.EOF
	}
	p.left--
	if err := sleep(p.ctx, p.each); err != nil {
		return 0, err
	}
	return copy(b, "x"), nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// slowReader and slowWriter take one minute per call.
type slowReader struct{ r io.Reader }

func (l slowReader) Read(p []byte) (int, error) {
	time.Sleep(time.Minute)
	return l.r.Read(p)
}

type slowWriter struct{}

func (slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Minute)
	return len(p), nil
}

// TestSlowStreams checks that a stream has no deadline while it makes progress, and fails when the server stalls.
func TestSlowStreams(t *testing.T) {
	tests := []struct {
		name    string
		server  slowTransport
		src     io.Reader
		dst     io.Writer
		stalled bool
		took    time.Duration
	}{
		{"moving", slowTransport{first: 25 * time.Second, each: 25 * time.Second}, strings.NewReader("x"), io.Discard, false, 275 * time.Second},
		{"the source is slow", slowTransport{}, slowReader{strings.NewReader("x")}, io.Discard, false, 2 * time.Minute},
		{"the destination is slow", slowTransport{}, strings.NewReader("x"), slowWriter{}, false, 10 * time.Minute},
		{"stalls in its middle", slowTransport{each: 31 * time.Second}, strings.NewReader("x"), io.Discard, true, 30 * time.Second},
		{"stalls at once", slowTransport{first: 31 * time.Second}, strings.NewReader("x"), io.Discard, true, 30 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, err := New(Config{Server: "https://node", Token: StaticToken("t"), Retry: Retry{Attempts: 1}})
				if err != nil {
					t.Fatal(err)
				}
				c.http.Transport = tt.server
				start := time.Now()
				_, n, err := c.EncryptTo(t.Context(), tt.dst, "x", nil, tt.src)
				if tt.stalled != errors.Is(err, errStalled) || !tt.stalled && (err != nil || n != 10) {
					t.Errorf("got %d bytes, %v", n, err)
				}
				if took := time.Since(start); took != tt.took {
					t.Errorf("took %v, want %v", took, tt.took)
				}
			})
		})
	}
}

// FuzzContentRange checks that every accepted Content-Range value is consistent.
func FuzzContentRange(f *testing.F) {
	for _, seed := range []string{"bytes 0-1/2", "bytes 5-4/9", "bytes 1-2/*", "bytes */10", "", "bytes 0-4611686018427387903/4611686018427387904"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		first, last, total, ok := parseContentRange(value)
		if ok && (first < 0 || last < first || total < -1 || last-first+1 <= 0) {
			t.Errorf("%q: got %d-%d/%d, want a non-empty range with first >= 0 and total >= -1", value, first, last, total)
		}
	})
}

package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"testing"
)

// eachProtocol runs test over HTTP/1.1 and HTTP/2, with a transport of the caller's own.
func eachProtocol(t *testing.T, handler http.HandlerFunc, test func(*testing.T, *Client, *http.Transport)) {
	t.Helper()
	for name, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(handler)
			server.EnableHTTP2 = http2
			server.Config.ErrorLog = discard()
			server.StartTLS()
			t.Cleanup(server.Close)
			t.Cleanup(server.CloseClientConnections)

			transport := server.Client().Transport.(*http.Transport)
			c, err := New(Config{Server: server.URL, Token: StaticToken(testToken), Transport: transport})
			if err != nil {
				t.Fatal(err)
			}
			test(t, c, transport)
		})
	}
}

// idlePipe is a source that blocks until the test ends. It closes reading when it is first read.
type idlePipe struct {
	reading chan struct{}
	end     <-chan struct{}
}

func (p idlePipe) Read([]byte) (int, error) {
	close(p.reading)
	<-p.end
	return 0, io.ErrClosedPipe
}

// TestCancellationDoesNotWaitForTheSource hangs if a canceled stream waits for a read of its source.
func TestCancellationDoesNotWaitForTheSource(t *testing.T) {
	handler := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("context") == "responds" {
			control := http.NewResponseController(w)
			_ = control.EnableFullDuplex()
			w.Header().Set("Content-Type", streamType)
			_ = control.Flush()
		}
		_, _ = io.Copy(io.Discard, r.Body)
	}

	eachProtocol(t, handler, func(t *testing.T, c *Client, _ *http.Transport) {
		start := func(ctx context.Context, contextName string, src idlePipe) (*Stream, error) {
			return c.EncryptStream(ctx, contextName, nil, io.MultiReader(bytes.NewReader([]byte("x")), src))
		}
		newPipe := func() idlePipe { return idlePipe{make(chan struct{}), t.Context().Done()} }

		t.Run("before the response", func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			src := newPipe()
			go func() { <-src.reading; cancel() }()

			if _, err := start(ctx, "silent", src); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want the cancellation", err)
			}
		})

		for _, how := range []string{"cancel", "close"} {
			t.Run(how, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()

				src := newPipe()
				s, err := start(ctx, "responds", src)
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = s.Close() }()
				<-src.reading

				if how == "cancel" {
					cancel()
					if _, err := io.ReadAll(s); !errors.Is(err, context.Canceled) {
						t.Errorf("got %v, want the cancellation", err)
					}
				}
			})
		}
	})
}

// droppedConn discards what it is sent once dropped is set, like a connection that a firewall has forgotten.
type droppedConn struct {
	net.Conn
	dropped *atomic.Bool
	closed  func()
}

func (c droppedConn) Write(p []byte) (int, error) {
	if c.dropped.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c droppedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// promptProbes makes the probe that retires a connection expire as soon as it has been sent, and never earlier.
type promptProbes struct{ http.RoundTripper }

func (p promptProbes) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, expires := r.Context().Deadline(); !r.Close || !expires {
		return p.RoundTripper.RoundTrip(r)
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	defer cancel()
	return p.RoundTripper.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: cancel})))
}

// TestDeadConnectionsAreClosed hangs if the client keeps a connection on which a call was interrupted.
func TestDeadConnectionsAreClosed(t *testing.T) {
	handler := func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(t, w, http.StatusOK, jsonType, struct{}{})
	}

	eachProtocol(t, handler, func(t *testing.T, c *Client, transport *http.Transport) {
		c.http.Transport = promptProbes{transport}

		var dropped atomic.Bool
		var open sync.WaitGroup
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err != nil || dropped.Load() {
				return conn, err
			}
			open.Add(1)
			return droppedConn{conn, &dropped, sync.OnceFunc(open.Done)}, nil
		}

		if err := encrypt(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		dropped.Store(true)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_ = encrypt(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: cancel}), c)

		open.Wait()
		if err := encrypt(t.Context(), c); err != nil {
			t.Error(err)
		}
	})
}

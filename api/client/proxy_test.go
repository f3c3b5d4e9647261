package client

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

// downloads has a call for each kind of response that is passed on undecoded.
var downloads = map[string]func(context.Context, *Client) error{
	"encrypt": func(ctx context.Context, c *Client) error {
		return drain(c.EncryptStream(ctx, "x", nil, strings.NewReader("in")))
	},
	"decrypt": func(ctx context.Context, c *Client) error {
		return drain(c.DecryptStream(ctx, "x", nil, strings.NewReader("in")))
	},
	"range": func(ctx context.Context, c *Client) error {
		return drain(c.DecryptRange(ctx, "x", nil, strings.NewReader("in"), 0, -1))
	},
	"backup": func(ctx context.Context, c *Client) error { return drain(c.DownloadBackup(ctx, "b")) },
	"audit lines": func(ctx context.Context, c *Client) error {
		_, err := c.AuditLines(ctx, wire.AuditLinesQuery{})
		return err
	},
	"audit file": func(ctx context.Context, c *Client) error {
		_, err := c.AuditFile(ctx, "n", "checkpoint")
		return err
	},
}

func drain(s *Stream, err error) error {
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()

	_, err = io.Copy(io.Discard, s)
	return err
}

const download = "one\ntwo\n"

// beginDownload writes the headers with which a node would send download.
func beginDownload(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	media, _, _ := strings.Cut(r.Header.Get("Accept"), ",")
	w.Header().Set("Content-Type", media)
	w.Header().Set("Trailer", "X-Stream-Status")

	if r.Header.Get("Range") != "" {
		w.Header().Set("Content-Range", "bytes 0-7/8")
		w.WriteHeader(http.StatusPartialContent)
	}
}

func TestDownloadsAskForTheIdentityEncoding(t *testing.T) {
	handler := func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Accept-Encoding"); got != "identity" {
			t.Errorf("%s: got Accept-Encoding %q, want identity", r.URL.Path, got)
		}

		beginDownload(w, r)
		for _, b := range []byte(download) { // a proxy may choose other chunks
			_, _ = w.Write([]byte{b})
			w.(http.Flusher).Flush()
		}
		w.Header().Set("X-Stream-Status", "complete")
	}

	eachProtocol(t, handler, func(t *testing.T, c *Client, _ *http.Transport) {
		for name, call := range downloads {
			if err := call(t.Context(), c); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// decompressing is a transport that offers gzip whatever the request asks for, and decodes the response.
type decompressing struct{ http.RoundTripper }

func (d decompressing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Del("Accept-Encoding")
	return d.RoundTripper.RoundTrip(r)
}

func TestCompressedDownloadsAreRejected(t *testing.T) {
	handler := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		beginDownload(w, r)

		compressed := gzip.NewWriter(w)
		_, _ = io.WriteString(compressed, download)
		_ = compressed.Close()
		w.Header().Set("X-Stream-Status", "complete")
	}

	eachProtocol(t, handler, func(t *testing.T, c *Client, transport *http.Transport) {
		for _, c.http.Transport = range []http.RoundTripper{transport, decompressing{transport}} {
			for name, call := range downloads {
				if err := call(t.Context(), c); !errors.Is(err, ErrAnswer) || !strings.Contains(err.Error(), "proxy") {
					t.Errorf("%s with %T: got %v, want an error that names the proxy", name, c.http.Transport, err)
				}
			}
		}
	})
}

// TestTruncatedDownloadsAreRejected uses a proxy that ends a response early, in a way that looks regular.
func TestTruncatedDownloadsAreRejected(t *testing.T) {
	for name, tt := range map[string]struct {
		header    http.Header
		undecided []string // downloads whose truncation only their content reveals, without X-Content-Length
	}{
		"chunked":         {undecided: []string{"audit file"}},
		"with a length":   {header: http.Header{"Content-Length": {"6"}}, undecided: []string{"audit file", "audit lines"}},
		"close-delimited": {header: http.Header{"Transfer-Encoding": {"identity"}}},

		"chunked, with the node's length":   {header: http.Header{"X-Content-Length": {"8"}}},
		"with a length, and the node's too": {header: http.Header{"Content-Length": {"6"}, "X-Content-Length": {"8"}}},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
				maps.Copy(w.Header(), tt.header)
				beginDownload(w, r)
				_, _ = io.WriteString(w, download[:6])
			})

			for name, call := range downloads {
				if err := call(t.Context(), c); !errors.Is(err, ErrCut) && !slices.Contains(tt.undecided, name) {
					t.Errorf("%s: got %v, want ErrCut", name, err)
				}
			}
		})
	}
}

func TestShortenedRangeIsRejected(t *testing.T) {
	for _, contentRange := range []string{"", "bytes 0-5/8"} {
		c, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", streamType)
			w.Header().Set("Content-Range", contentRange)
			w.WriteHeader(http.StatusPartialContent)
			_, _ = io.WriteString(w, download[:6])
		})

		if err := drain(c.DecryptRange(t.Context(), "x", nil, bytes.NewReader([]byte("in")), 0, -1)); !errors.Is(err, ErrAnswer) {
			t.Errorf("Content-Range %q: got %v, want ErrAnswer", contentRange, err)
		}
	}
}

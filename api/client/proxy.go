package client

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// proxyError marks a response that no node would send, so a proxy must have altered it.
type proxyError struct{ error }

func (e proxyError) Unwrap() error { return e.error }

func proxyErrorf(format string, args ...any) error { return proxyError{fmt.Errorf(format, args...)} }

// checkEncoding returns an error if a proxy has re-encoded a response. Nodes never apply a content coding.
func checkEncoding(resp *http.Response) error {
	codings := resp.Header.Values("Content-Encoding")
	if resp.Uncompressed { // the transport has removed the header
		codings = []string{"gzip"}
	}

	for _, coding := range codings {
		if coding != "" && !strings.EqualFold(coding, "identity") {
			return proxyErrorf("client: %w: a proxy re-encoded the response as %q; disable compression in the proxy",
				ErrAnswer, sanitize(coding))
		}
	}
	return nil
}

// checkDownload returns an error if a proxy has re-encoded or may have truncated a body that is passed on undecoded.
func checkDownload(resp *http.Response, body []byte) error {
	if err := checkEncoding(resp); err != nil {
		return err
	}

	// A proxy rewrites Content-Length, but passes on this copy.
	if length, err := strconv.Atoi(resp.Header.Get("X-Content-Length")); err == nil {
		if len(body) != length {
			return proxyErrorf("client: %w: a proxy passed on %d of %d bytes", ErrCut, len(body), length)
		}
		return nil
	}

	if resp.ContentLength >= 0 { // net/http has checked it
		return nil
	}

	endsWithConnection := resp.Close && len(resp.TransferEncoding) == 0
	if endsWithConnection {
		return proxyErrorf("client: %w: a proxy removed the response's length, so it may be incomplete; enable HTTP/1.1 "+
			"in the proxy", ErrCut)
	}

	if mediaType(resp) == linesType && len(body) > 0 && !bytes.HasSuffix(body, []byte("\n")) {
		return proxyErrorf("client: %w: the last line is incomplete; check any proxy in front of the node", ErrCut)
	}
	return nil
}

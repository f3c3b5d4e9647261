package client

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
)

// checkEncoding returns an error if a proxy has re-encoded a response. Nodes never apply a content coding.
func checkEncoding(resp *http.Response) error {
	codings := resp.Header.Values("Content-Encoding")
	if resp.Uncompressed { // the transport has removed the header
		codings = []string{"gzip"}
	}

	for _, coding := range codings {
		if coding != "" && !strings.EqualFold(coding, "identity") {
			return fmt.Errorf("client: %w: a proxy re-encoded the response as %q; disable compression in the proxy",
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

	if resp.ContentLength >= 0 { // net/http has checked it
		return nil
	}

	endsWithConnection := resp.Close && len(resp.TransferEncoding) == 0
	if endsWithConnection {
		return fmt.Errorf("client: %w: a proxy removed the response's length, so it may be incomplete; enable HTTP/1.1 "+
			"in the proxy", ErrCut)
	}

	if mediaType(resp) == linesType && len(body) > 0 && !bytes.HasSuffix(body, []byte("\n")) {
		return fmt.Errorf("client: %w: the last line is incomplete; check any proxy in front of the node", ErrCut)
	}
	return nil
}

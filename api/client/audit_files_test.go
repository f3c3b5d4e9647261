package client

import (
	"context"
	"io"
	"net/http"
	"testing"

	"cryptoserve/api/wire"
)

// TestAuditFilesAreReturnedVerbatim covers the audit routes whose responses are not JSON.
func TestAuditFilesAreReturnedVerbatim(t *testing.T) {
	for _, tt := range []struct {
		request, media string
		call           func(context.Context, *Client) ([]byte, error)
	}{
		{"/api/v1/audit/proofs/node-1/7/ab", "text/plain; charset=utf-8", func(ctx context.Context, c *Client) ([]byte, error) {
			return c.ProveRecord(ctx, "node-1/7/ab")
		}},
		{"/api/v1/audit/policy", "text/plain; charset=utf-8", func(ctx context.Context, c *Client) ([]byte, error) { return c.AuditPolicy(ctx) }},
		{"/api/v1/audit/lines?after=3&node=node-1", "application/x-ndjson", func(ctx context.Context, c *Client) ([]byte, error) {
			return c.AuditLines(ctx, wire.AuditLinesQuery{Node: "node-1", After: 3})
		}},
		{"/api/v1/audit/files?node=node-1&path=tile%2F0%2F000", streamType, func(ctx context.Context, c *Client) ([]byte, error) {
			return c.AuditFile(ctx, "node-1", "tile/0/000")
		}},
	} {
		media := tt.media
		c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.String() != tt.request {
				t.Errorf("got %s, want %s", r.URL, tt.request)
			}
			w.Header().Set("Content-Type", media)
			_, _ = io.WriteString(w, `{"file": 1}`)
		})
		if got, err := tt.call(t.Context(), c); err != nil || string(got) != `{"file": 1}` {
			t.Errorf("got %q, %v, want the response body unchanged", got, err)
		}
		media = "text/html"
		if got, err := tt.call(t.Context(), c); err == nil {
			t.Errorf("an answer of somebody else: %q", got)
		}
	}
}

package client

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
)

// State asks a node what it is, why, and what to do about it. It needs no token. A node that does not serve answers too.
func (c *Client) State(ctx context.Context) (wire.State, error) {
	return call[wire.State](ctx, c, operation{
		method: http.MethodGet, endpoint: endpoint{path: "/health/state"}, repeatable: true, acceptUnavailable: true,
	})
}

// DownloadBackup returns the file of a backup as a stream, which the caller closes. It is whole when Read gave io.EOF.
func (c *Client) DownloadBackup(ctx context.Context, id string) (*Stream, error) {
	op := operation{method: http.MethodGet, endpoint: apiPath("backups", id), authenticated: true}
	if op.err != nil {
		return nil, op.err
	}
	on, _ := c.pickNode(ctx)
	return on.attemptStream(ctx, op, nil, &source{r: http.NoBody, eof: true})
}

// ConfirmRecord is ConfirmFirstRun for one record: it is refused if the node was made anew since.
func (c *Client) ConfirmRecord(ctx context.Context, record wire.FirstRunRecord) error {
	_, err := call[struct{}](ctx, c, post(apiPath("setup/confirm"), wire.ConfirmFirstRun{Node: record.Node, Cluster: record.Cluster}))
	return err
}

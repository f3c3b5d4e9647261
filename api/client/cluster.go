package client

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
)

// State returns a node's state, with the reasons and suggested fixes. It requires no token and works even if the node
// is not serving requests.
func (c *Client) State(ctx context.Context) (wire.State, error) {
	return call[wire.State](ctx, c, operation{
		method: http.MethodGet, endpoint: endpoint{path: "/health/state"}, repeatable: true, acceptUnavailable: true,
	})
}

// Readiness returns the result of the node's readiness probe. Its Status is "ok" if the node should receive traffic.
// It needs no token.
func (c *Client) Readiness(ctx context.Context) (wire.Health, error) {
	return call[wire.Health](ctx, c, operation{
		method: http.MethodGet, endpoint: endpoint{path: "/health/ready"}, repeatable: true, acceptUnavailable: true,
	})
}

// DownloadBackup streams a backup file. The download is complete when Read returns io.EOF. The caller must close the
// Stream.
func (c *Client) DownloadBackup(ctx context.Context, id string) (*Stream, error) {
	op := operation{method: http.MethodGet, endpoint: apiPath("backups", id), authenticated: true}
	if op.err != nil {
		return nil, op.err
	}
	return c.openStream(ctx, op, nil, &source{r: http.NoBody, eof: true})
}

// ConfirmRecord completes initial setup, like ConfirmFirstRun, but first checks that the given setup record (the result
// of FirstRun) is still current. It fails if setup has been run again since that record was created.
func (c *Client) ConfirmRecord(ctx context.Context, record wire.FirstRunRecord) error {
	_, err := call[struct{}](ctx, c, post(apiPath("setup/confirm"), wire.ConfirmFirstRun{Node: record.Node, Cluster: record.Cluster}))
	return err
}

// SwitchOverIgnoringSettings is like SwitchOver, but proceeds although the nodes differ in settings that affect clients.
func (c *Client) SwitchOverIgnoringSettings(ctx context.Context, to []string) error {
	_, err := call[struct{}](ctx, c, operation{
		method: http.MethodPost, endpoint: apiPath("cluster/switchover"), authenticated: true, repeatable: true,
		body: wire.SwitchoverRequest{To: to, IgnoreSettings: true},
	})
	return err
}

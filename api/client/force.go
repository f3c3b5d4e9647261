package client

import (
	"context"
	"net/http"
	"strconv"

	"cryptoserve/api/wire"
)

// ForceContextMinimum is like SetContextMinimum, but proceeds even if the node has evidence that data could be lost.
func (c *Client) ForceContextMinimum(ctx context.Context, name string, version uint32) (wire.MinimumVersion, error) {
	return c.forceMinimum(ctx, "contexts", name, version)
}

// ForceKeyMinimum is like SetKeyMinimum, but proceeds even if the node has evidence that data could be lost.
func (c *Client) ForceKeyMinimum(ctx context.Context, name string, version uint32) (wire.MinimumVersion, error) {
	return c.forceMinimum(ctx, "keys", name, version)
}

func (c *Client) forceMinimum(ctx context.Context, collection, name string, version uint32) (wire.MinimumVersion, error) {
	return call[wire.MinimumVersion](ctx, c, operation{
		method:        http.MethodPut,
		endpoint:      apiPath(collection, name, "minimum-version"),
		body:          wire.MinimumVersion{Version: version, Force: true},
		authenticated: true,
		repeatable:    true,
	})
}

// ForceLegacyDestruction is like DestroyLegacyImport, but proceeds even if the keys are in use, and nothing delays their
// erasure. If the destruction is already scheduled, it gets its original date back.
func (c *Client) ForceLegacyDestruction(ctx context.Context, master uint32, reason string) (Changed[struct{}], error) {
	to := apiPath("legacy-imports", strconv.FormatUint(uint64(master), 10), "destroy")
	return callDestruction(ctx, c, post(to, wire.DestroyLegacyRequest{Reason: reason, Force: true}))
}

// DestroySecret schedules the destruction of a secret or some of its versions.
//
// The versions are unreadable immediately and are erased after the waiting period. The waiting period and approval
// rule for key destruction apply.
//
// It calls POST /api/v1/secret-stores/{store}/destroy. It is not retried if the outcome of an attempt is unknown.
func (c *Client) DestroySecret(ctx context.Context, store string, req wire.DestroySecretRequest) (Changed[struct{}], error) {
	return callDestruction(ctx, c, post(apiPath("secret-stores", store, "destroy"), req))
}

// callDestruction is callApprovable for an operation whose response has only a warning.
func callDestruction(ctx context.Context, c *Client, op operation) (Changed[struct{}], error) {
	changed, err := callApprovable[wire.ScheduledDestruction](ctx, c, op)
	return Changed[struct{}]{Approval: changed.Approval, Warning: changed.Result.Warning}, err
}

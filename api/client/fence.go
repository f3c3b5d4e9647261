package client

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"cryptoserve/api/wire"
)

// codeStaleReplica is the error code that a node returns when it has lost contact with the cluster. The request was not
// executed.
const codeStaleReplica = "stale-replica"

type fenceKey struct{}

// WithFence returns a context that measures revocation latency: the time until a revocation is effective on all nodes.
// Each call that revokes access under this context adds its latency to *took. Other calls, and calls to a single-node
// cluster, add nothing. Calls that share the context must not run concurrently.
func WithFence(ctx context.Context, took *time.Duration) context.Context {
	return context.WithValue(ctx, fenceKey{}, took)
}

// recordFence adds the revocation latency in a response's wire.FenceHeader to the total that was passed to WithFence.
// It ignores an invalid header value.
func recordFence(ctx context.Context, h http.Header) {
	took, _ := ctx.Value(fenceKey{}).(*time.Duration)
	if took == nil {
		return
	}
	const most = int64(time.Hour / time.Microsecond)
	if n, err := strconv.ParseInt(h.Get(wire.FenceHeader), 10, 64); err == nil && n > 0 && n <= most {
		*took += time.Duration(n) * time.Microsecond
	}
}

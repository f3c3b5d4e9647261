package client

import (
	"context"
	"errors"
	"net/http"

	"cryptoserve/api/wire"
)

type awaitRevocationsKey struct{}

// AwaitRevocations returns once all committed revocations are in effect on every node. Call it before you conclude from a
// read that there is nothing to revoke, because an earlier attempt may not have reached every node yet.
func (c *Client) AwaitRevocations(ctx context.Context) error {
	_, err := c.WhoAmI(context.WithValue(ctx, awaitRevocationsKey{}, true))
	if errors.Is(err, ErrForbidden) { // the response to an application, which has also waited
		return nil
	}
	return err
}

func sendAwaitRevocations(ctx context.Context, h http.Header) {
	if ctx.Value(awaitRevocationsKey{}) != nil {
		h.Set(wire.AwaitRevocationsHeader, "1")
	}
}

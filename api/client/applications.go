package client

import (
	"context"

	"cryptoserve/api/wire"
)

// RotateTokens rotates an application's signing key, which invalidates all of its tokens, and removes its client keys.
// To register or keep client keys, use RotateCredentials.
func (c *Client) RotateTokens(ctx context.Context, id string, req wire.ApplicationKey) (wire.IssuedApplication, error) {
	return c.RotateCredentials(ctx, id, wire.RotateTokensRequest{ApplicationKey: req})
}

// RevokeTokens revokes all credentials of an application. To keep its certificate or self-managed key, use
// RevokeCredentials.
func (c *Client) RevokeTokens(ctx context.Context, id string) error {
	return c.RevokeCredentials(ctx, id, wire.RevokeTokensRequest{})
}

package client

import (
	"context"

	"cryptoserve/api/wire"
)

// Rotate rotates a context's key. It fails if the key serves lookups; RotateWith can force it.
func (c *Client) Rotate(ctx context.Context, name string) (wire.RotateResponse, error) {
	return c.RotateWith(ctx, name, wire.RotateRequest{})
}

// RotateKey rotates a named key. It fails if the key serves lookups; RotateKeyWith can force it.
func (c *Client) RotateKey(ctx context.Context, name string) (wire.Key, error) {
	return c.RotateKeyWith(ctx, name, wire.RotateRequest{})
}

// DeactivateVersion deactivates a key version. It fails if the version is active and serves lookups;
// DeactivateVersionWith can force it.
func (c *Client) DeactivateVersion(ctx context.Context, keyID, reason string) (wire.Version, error) {
	return c.DeactivateVersionWith(ctx, keyID, wire.DeactivateRequest{Reason: reason})
}

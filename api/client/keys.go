package client

import (
	"context"
	"iter"
	"net/url"
	"strconv"

	"cryptoserve/api/wire"
)

// PublicKey gives the public half of a version of a key object; version 0 means the one that protects.
func (c *Client) PublicKey(ctx context.Context, name string, version uint32) (wire.PublicKeyResponse, error) {
	from := apiPath("keys", name, "public")
	if version != 0 {
		from.path += "?version=" + strconv.FormatUint(uint64(version), 10)
	}
	return get[wire.PublicKeyResponse](ctx, c, from)
}

// CancelLegacyDestruction cancels the scheduled destruction of an imported master key.
func (c *Client) CancelLegacyDestruction(ctx context.Context, master uint32) error {
	to := apiPath("legacy-imports", strconv.FormatUint(uint64(master), 10), "cancel-destroy")
	_, err := call[struct{}](ctx, c, post(to, nil))
	return err
}

// DestroyLegacyImport schedules the destruction of an imported master key with all of its key versions, which may need
// approval.
func (c *Client) DestroyLegacyImport(ctx context.Context, master uint32, reason string) (Changed[struct{}], error) {
	to := apiPath("legacy-imports", strconv.FormatUint(uint64(master), 10), "destroy")
	return callApprovable[struct{}](ctx, c, post(to, wire.CompromiseRequest{Reason: reason}))
}

// KeyUsage says who still uses old keys: the versions that another one replaced and that processed something since. An empty
// name means those of all contexts.
func (c *Client) KeyUsage(ctx context.Context, contextName string) ([]wire.Version, error) {
	from := apiPath("key-usage")
	if contextName != "" {
		from.path += "?context=" + url.QueryEscape(contextName)
	}
	answer, err := get[wire.VersionsResponse](ctx, c, from)
	return answer.Versions, err
}

// AllKeyUsage is KeyUsage of all contexts, page by page.
func (c *Client) AllKeyUsage(ctx context.Context, p *Page) iter.Seq2[wire.Version, error] {
	return paginate(ctx, c, apiPath("key-usage"), p, func(r *wire.VersionsResponse) ([]wire.Version, string) {
		return r.Versions, r.Next
	})
}

package client

import (
	"context"
	"iter"
	"net/url"

	"cryptoserve/api/wire"
)

// KMIPObjectFilter selects KMIP objects. An empty field selects all.
type KMIPObjectFilter struct {
	Store string
	// State is a value of wire.KMIPObject.State. "destroyed" includes "destroyed-compromised".
	State string
}

// AllKMIPObjects iterates over the KMIP objects that are not erased, without their links and attributes. Page.Prefix
// applies to their names.
func (c *Client) AllKMIPObjects(ctx context.Context, f KMIPObjectFilter, p *Page) iter.Seq2[wire.KMIPObject, error] {
	from, query := apiPath("kmip", "objects"), url.Values{}
	if f.Store != "" {
		query.Set("store", f.Store)
	}
	if f.State != "" {
		query.Set("state", f.State)
	}
	if len(query) > 0 {
		from.path += "?" + query.Encode()
	}
	return paginate(ctx, c, from, p, func(r *wire.KMIPObjectsResponse) ([]wire.KMIPObject, string, *wire.PagePosition) {
		return r.Objects, r.Next, r.Page
	})
}

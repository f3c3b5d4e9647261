package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"iter"
	"net/url"

	"cryptoserve/api/wire"
)

// ObjectFilter selects PKCS#11 objects. An empty field matches every object.
type ObjectFilter struct {
	ObjectID, Class, Label string
	ID                     []byte
	// Subject is the SHA-256 of a certificate's DER-encoded subject.
	Subject []byte
}

// AllSigningObjects iterates over the signing keys and certificates of a context.
func (c *Client) AllSigningObjects(
	ctx context.Context, contextName string, f ObjectFilter, p *Page,
) iter.Seq2[wire.SigningObject, error] {
	open := func(r *wire.SigningObjectsResponse) ([]wire.SigningObject, string, *wire.PagePosition) {
		return r.Objects, r.Next, nil
	}
	return paginate(ctx, c, f.endpoint(contextName, ""), p, open)
}

// SigningObjectsAfter returns all objects after a Page's cursor with one request. A caller can have only one such
// request in progress.
func (c *Client) SigningObjectsAfter(
	ctx context.Context, contextName string, f ObjectFilter, after string,
) ([]wire.SigningObject, error) {
	response, err := get[wire.SigningObjectsResponse](ctx, c, f.endpoint(contextName, after))
	if err == nil && response.Next != "" {
		return nil, fmt.Errorf("client: %w: the list is incomplete", ErrAnswer)
	}
	return response.Objects, err
}

func (f ObjectFilter) endpoint(contextName, after string) endpoint {
	query := url.Values{}
	for name, value := range map[string]string{
		"object_id": f.ObjectID, "class": f.Class, "label": f.Label, "id": hex.EncodeToString(f.ID),
		"subject": hex.EncodeToString(f.Subject), "after": after,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	from := apiPath("contexts", contextName, "signing-objects")
	if len(query) > 0 {
		from.path += "?" + query.Encode()
	}
	return from
}

package client

import (
	"context"
	"encoding/hex"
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
	query := url.Values{}
	for name, value := range map[string]string{
		"object_id": f.ObjectID, "class": f.Class, "label": f.Label, "id": hex.EncodeToString(f.ID),
		"subject": hex.EncodeToString(f.Subject),
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	from := apiPath("contexts", contextName, "signing-objects")
	if len(query) > 0 {
		from.path += "?" + query.Encode()
	}
	open := func(r *wire.SigningObjectsResponse) ([]wire.SigningObject, string, *wire.PagePosition) {
		return r.Objects, r.Next, nil
	}
	return paginate(ctx, c, from, p, open)
}

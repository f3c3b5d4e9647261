package client

import (
	"context"
	"net/url"
	"strconv"

	"cryptoserve/api/wire"
)

// AccessQuery selects an access review. Set exactly one of the first five fields.
type AccessQuery struct {
	Context, Key string
	Secret       string // STORE/PATH; the path of a KMIP object is its ID
	Application  string // ID
	CreatedBy    string // user ID

	After string // Next from the previous response
	Limit int    // 1 to 1000; 0 means 50
}

// ReviewAccess lists the applications that may use a context, key or secret, the contexts that an application may use,
// or the applications that a user created.
func (c *Client) ReviewAccess(ctx context.Context, q AccessQuery) (wire.AccessReview, error) {
	values := url.Values{}
	for name, value := range map[string]string{
		"context": q.Context, "key": q.Key, "secret": q.Secret, "application": q.Application, "created_by": q.CreatedBy,
		"after": q.After,
	} {
		if value != "" {
			values.Set(name, value)
		}
	}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	from := apiPath("access")
	from.path += "?" + values.Encode()
	return get[wire.AccessReview](ctx, c, from)
}

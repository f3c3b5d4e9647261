package client

import (
	"context"
	"fmt"
	"net/http"

	"cryptoserve/api/requestid"
)

// WithLabel returns a context whose authenticated requests have the ID LABEL.SUFFIX, with a new suffix for each
// attempt. The label tells the audit log on whose behalf the application acts. Nodes do not verify it.
//
// A label has up to 43 ASCII letters, digits, dots, underscores and hyphens, and must not look like a token or password.
// It replaces any label of ctx. After an error, the returned context has no label.
func WithLabel(ctx context.Context, label string) (context.Context, error) {
	parsed, err := requestid.ParseLabel(label)
	if err != nil {
		return withoutLabel(ctx), fmt.Errorf("client: %w", err)
	}
	return requestid.NewContext(ctx, parsed), nil
}

func withoutLabel(ctx context.Context) context.Context {
	return requestid.NewContext(ctx, requestid.Label{})
}

func sendLabel(ctx context.Context, h http.Header) {
	if label := requestid.FromContext(ctx); !label.IsZero() {
		h.Set(requestIDHeader, label.NewID())
	}
}

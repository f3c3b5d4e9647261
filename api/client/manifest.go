package client

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
)

type manifestKey struct{}

// WithManifest returns a context whose calls apply a manifest. Unless they are forced, they fail with a conflict instead of
// restoring access that other calls withdrew. They may always restore what such calls withdrew themselves.
func WithManifest(ctx context.Context, forced bool) context.Context {
	if forced {
		return context.WithValue(ctx, manifestKey{}, wire.ManifestForced)
	}
	return context.WithValue(ctx, manifestKey{}, wire.ManifestUnforced)
}

func sendManifestMark(ctx context.Context, h http.Header) {
	if mark, ok := ctx.Value(manifestKey{}).(string); ok {
		h.Set(wire.ManifestHeader, mark)
	}
}

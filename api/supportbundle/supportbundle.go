// Package supportbundle collects redacted diagnostic data for the CLI and the console.
package supportbundle

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/engine/redact"
)

// StatePart names the part with the node's state.
const StatePart = "state"

// Bundle is the diagnostic data.
type Bundle struct {
	Made    string            `json:"made"`
	Program string            `json:"program"` // version of the collecting program, which the caller sets
	Parts   map[string]any    `json:"parts"`
	Missing map[string]string `json:"missing,omitempty"` // error for each part that could not be collected
	Errors  map[string]error  `json:"-"`                 // the same errors, not redacted
}

// Encode returns the bundle as a JSON file.
func (b *Bundle) Encode() ([]byte, error) {
	text, err := json.MarshalIndent(b, "", "  ")
	return append(text, '\n'), err
}

// Sources maps the name of each part of a bundle to the function that collects it.
type Sources map[string]func(context.Context) (any, error)

// Request is an API call.
type Request = func(*client.Client, context.Context) (any, error)

// APISources returns the parts that a node's API provides. send makes a request as the user, and may be called
// concurrently.
func APISources(send func(context.Context, Request) (any, error)) Sources {
	sources := Sources{}
	for name, request := range map[string]Request{
		StatePart: untyped((*client.Client).State), "cluster": untyped((*client.Client).Cluster),
		"backups": untyped((*client.Client).Backups), "fips": untyped((*client.Client).FIPS),
	} {
		sources[name] = func(ctx context.Context) (any, error) { return send(ctx, request) }
	}
	return sources
}

func untyped[T any](request func(*client.Client, context.Context) (T, error)) Request {
	return func(c *client.Client, ctx context.Context) (any, error) { return request(c, ctx) }
}

// Collect collects all parts concurrently, so that a frozen node costs one timeout.
func Collect(ctx context.Context, sources Sources) *Bundle {
	names := slices.Sorted(maps.Keys(sources))
	parts, errs := make([]any, len(names)), make([]error, len(names))
	var collecting sync.WaitGroup
	for i, name := range names {
		collecting.Go(func() { parts[i], errs[i] = collectPart(ctx, sources[name]) })
	}
	collecting.Wait()
	b := &Bundle{
		Made:  time.Now().UTC().Format(time.RFC3339),
		Parts: map[string]any{}, Missing: map[string]string{}, Errors: map[string]error{},
	}
	for i, name := range names {
		if errs[i] != nil {
			b.Missing[name], b.Errors[name] = redact.Text(errs[i].Error()), errs[i]
			continue
		}
		b.Parts[name] = parts[i]
	}
	return b
}

// collectPart returns a source's result as a redacted JSON value.
func collectPart(ctx context.Context, source func(context.Context) (any, error)) (any, error) {
	found, err := source(ctx)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(found)
	if err != nil {
		return nil, err
	}
	var plain any
	if err := json.Unmarshal(text, &plain); err != nil {
		return nil, err
	}
	return withoutSecrets(plain), nil
}

// withoutSecrets redacts anything that looks like a secret from the strings in a JSON value, because users sometimes
// paste credentials into name fields.
func withoutSecrets(v any) any {
	switch v := v.(type) {
	case string:
		return redact.Text(v)
	case []any:
		for i := range v {
			v[i] = withoutSecrets(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withoutSecrets(v[name])
		}
	}
	return v
}

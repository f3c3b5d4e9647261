package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/engine/redact"
)

// supportTimeout replaces the default of --timeout, because a bundle is often needed from a node that does not respond.
const supportTimeout = 5 * time.Second

// supportBundle is the diagnostic data written by 'support bundle'.
type supportBundle struct {
	Made    string            `json:"made"`
	Program string            `json:"program"`
	Parts   map[string]any    `json:"parts"`
	Missing map[string]string `json:"missing,omitempty"` // error for each part that could not be collected
}

// supportSources maps the name of each part of a bundle to the function that collects it.
type supportSources map[string]func(context.Context) (any, error)

func (a *app) supportCommand() *cobra.Command {
	var out, config, log string
	cmd := &cobra.Command{
		Use: "bundle", Short: "Create a support bundle",
		Long: `Collect the node, cluster, backup and FIPS status as JSON. Only the node status is
available without a login. On a node's host, the bundle also has the node's recent log, its
redacted configuration and host facts. Run the command there as root; the node does not
need to be running.

The bundle contains no keys, credentials, user data or invalid configuration values. It
includes node names, addresses and paths and may include tenant and user names, so review
it before sharing it.

--timeout defaults to 5s. The command names each part that it could not collect, and fails
if it collected nothing about the node.`,
		Example: `  cryptoserve support bundle --out bundle.json
  cryptoserve support bundle --config node/config.yaml --log node.log --out bundle.json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			to, err := a.openSink(out)
			if err != nil {
				return err
			}
			defer to.Discard()
			if !cmd.Flags().Changed("timeout") {
				a.timeout = supportTimeout
			}
			sources, err := a.hostSources(cmd.Context(), config, log)
			if err != nil {
				return err
			}
			maps.Copy(sources, a.nodeSources())
			b, err := a.collectBundle(cmd.Context(), sources)
			if err != nil {
				return err
			}
			text, err := json.MarshalIndent(b, "", "  ")
			if err != nil {
				return err
			}
			if _, err := to.Write(append(text, '\n')); err != nil {
				return err
			}
			return to.Commit()
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "write to this `file` instead of standard output")
	cmd.Flags().StringVar(&config, "config", "", "the local node's configuration `file` (default "+daemonConfig+")")
	cmd.Flags().StringVar(&log, "log", "", "read the node's log from this `file` instead of the systemd journal")
	return groupCommand("support", "Collect diagnostic data", []*cobra.Command{cmd})
}

// nodeSources returns the parts that the node's API provides.
func (a *app) nodeSources() supportSources {
	anonymous, noServer := a.connection(false)
	c, noClient := a.client()
	return supportSources{
		"state": func(ctx context.Context) (any, error) {
			if noServer != nil {
				return nil, noServer
			}
			return a.nodeState(ctx, anonymous)
		},
		"cluster": apiSource(a, c, noClient, (*client.Client).Cluster),
		"backups": apiSource(a, c, noClient, (*client.Client).Backups),
		"fips":    apiSource(a, c, noClient, (*client.Client).FIPS),
	}
}

// apiSource returns a source that sends a request with c, or fails with noClient if that is not nil.
func apiSource[T any](
	a *app, c *client.Client, noClient error, request func(*client.Client, context.Context) (T, error),
) func(context.Context) (any, error) {
	return func(ctx context.Context) (any, error) {
		if noClient != nil {
			return nil, noClient
		}
		return callWithTimeout(ctx, a, c, request)
	}
}

// collectBundle collects all parts concurrently, so that a frozen node costs one timeout.
func (a *app) collectBundle(ctx context.Context, sources supportSources) (*supportBundle, error) {
	names := slices.Sorted(maps.Keys(sources))
	parts, errs := make([]any, len(names)), make([]error, len(names))
	var collecting sync.WaitGroup
	for i, name := range names {
		collecting.Go(func() { parts[i], errs[i] = collectPart(ctx, sources[name]) })
	}
	collecting.Wait()
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	b := &supportBundle{
		Made: time.Now().UTC().Format(time.RFC3339), Program: version,
		Parts: map[string]any{}, Missing: map[string]string{},
	}
	empty := true
	for i, name := range names {
		if errs[i] != nil {
			b.Missing[name] = redact.Text(errs[i].Error())
			a.note("not collected: %s: %s", name, stripControlChars(b.Missing[name]))
			continue
		}
		b.Parts[name], empty = parts[i], empty && name == hostPart
	}
	if empty {
		return nil, &hintError{
			err:  fmt.Errorf("collected nothing about the node: %w", errs[slices.Index(names, "state")]),
			hint: "run this command as root on the node's host, where it works while the node is down",
		}
	}
	return b, nil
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

package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/engine/redact"
)

// supportBundle is the diagnostic data written by 'support bundle'.
type supportBundle struct {
	Made    string         `json:"made"`
	Program string         `json:"program"`
	Parts   map[string]any `json:"parts"`
	Missing map[string]any `json:"missing,omitempty"` // error for each part that could not be collected
}

func (a *app) supportCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "bundle", Short: "Create a support bundle",
		Long: `Collect the node, cluster, backup and FIPS status as JSON. The bundle contains no keys,
credentials or user data. It includes node names and addresses and may include tenant and
user names, so review it before sharing it.`,
		Example: "  cryptoserve support bundle --out bundle.json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			to, err := a.openSink(out)
			if err != nil {
				return err
			}
			defer to.Discard()
			c, err := a.client()
			if err != nil {
				return err
			}
			b := supportBundle{Made: time.Now().UTC().Format(time.RFC3339), Program: version, Parts: map[string]any{}, Missing: map[string]any{}}
			collect(cmd.Context(), a, c, &b, "state", (*client.Client).State)
			collect(cmd.Context(), a, c, &b, "cluster", (*client.Client).Cluster)
			collect(cmd.Context(), a, c, &b, "backups", (*client.Client).Backups)
			collect(cmd.Context(), a, c, &b, "fips", (*client.Client).FIPS)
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
	return groupCommand("support", "Collect diagnostic data", []*cobra.Command{cmd})
}

// collect adds a request's response, or its error, to the bundle.
func collect[T any](ctx context.Context, a *app, c *client.Client, b *supportBundle, part string, request func(*client.Client, context.Context) (T, error)) {
	answer, err := callWithTimeout(ctx, a, c, request)
	if err != nil {
		b.Missing[part] = redact.Text(err.Error())
		return
	}
	var plain any
	if text, err := json.Marshal(answer); err == nil && json.Unmarshal(text, &plain) == nil {
		b.Parts[part] = withoutSecrets(plain)
	}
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

package client

import (
	"context"
	"time"

	"cryptoserve/api/wire"
)

// policyWarningTimeout leaves the node its second for the replay, but no time for a series of retries.
const policyWarningTimeout = 3 * time.Second

// PolicyWarning returns the warning about recent requests that saving a policy would return, without saving it. The
// result is empty if the replay finds no denials or fails, so it does not show that the policy is harmless.
func (c *Client) PolicyWarning(ctx context.Context, name string, spec wire.PolicySpec) string {
	disabled := spec.Enabled != nil && !*spec.Enabled
	if disabled || spec.Enforcement == "none" || spec.Enforcement == "warn" {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, policyWarningTimeout)
	defer cancel()

	replayed, _ := c.ReplayPolicy(ctx, wire.PolicyReplayRequest{
		Name: name, Expression: spec.Expression, Contexts: spec.Contexts, Operations: spec.Operations, BeforeSaving: true,
	})
	return replayed.Warning
}

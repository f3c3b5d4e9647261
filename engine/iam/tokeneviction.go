package iam

import (
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// reportEvictions logs any unexpired token that the call evicts for the next one, and adds it to the audit record r.
func (p *Manager) reportEvictions(c *usecase.Call, r *audit.Record, next *directory.OpaqueToken) {
	c.TraceAlso(func(w command.Write) []audit.Change {
		t, isToken := w.Old.(*directory.OpaqueToken)
		if !isToken || w.New != nil || t.ExpiresAt <= next.CreatedAt {
			return nil
		}
		r.Cause = "token-evicted"
		p.log.Warn("a login evicted an unexpired token; reuse tokens, or raise quotas.login_tokens_per_application",
			"tenant", t.Tenant, "application", t.Application, "evicted", t.ID, "request", r.RequestID)
		return []audit.Change{{Object: "opaque-token", ID: t.ID, Field: "exists", Old: "yes", New: "no"}}
	})
}

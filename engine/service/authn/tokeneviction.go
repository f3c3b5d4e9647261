package authn

import (
	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// evictionLogRate limits the warnings per application, because every login of an application at its quota evicts a token.
var evictionLogRate = limit.Rate{PerSecond: 1.0 / 60, Burst: 1}

// reportEvictions logs any unexpired token that the call evicts for the next one, and adds it to the audit record r.
func (s *Service) reportEvictions(c *usecase.Call, r *audit.Record, next *entity.OpaqueToken) {
	c.TraceAlso(func(w command.Write) []audit.Change {
		t, isToken := w.Old.(*entity.OpaqueToken)
		if !isToken || w.New != nil || t.Child != nil || t.ExpiresAt <= next.CreatedAt {
			return nil
		}
		r.Cause = "token-evicted"
		if _, ok := s.tokenLogins.Allow("evictions "+t.Application, evictionLogRate, 1, s.now()); ok {
			s.log.Warn("a login evicted an unexpired token; reuse tokens, or raise the token quota that "+
				"'cryptoserve cluster settings show' lists as nearly full",
				"tenant", t.Tenant, "application", t.Application, "evicted", t.ID, "request", r.RequestID)
		}
		return []audit.Change{{Object: "opaque-token", ID: t.ID, Field: "exists", Old: "yes", New: "no"}}
	})
}

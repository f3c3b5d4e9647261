package testbed

import (
	"context"
	"errors"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/policies"
)

// PutPolicy creates or replaces a policy as an administrator.
func (w *Fixture) PutPolicy(spec policies.PolicySpec) {
	w.T.Helper()
	if spec.Name == "" {
		spec.Name = "p"
	}
	admin := w.UserCall(w.Tenant, entity.Admin)
	_, err := w.Engine.Policies.CreatePolicy(w.T.Context(), admin, spec)
	if errors.Is(err, fault.Conflict) {
		_, err = w.Engine.Policies.ChangePolicy(w.T.Context(), w.UserCall(w.Tenant, entity.Admin), spec)
	}
	if err != nil {
		w.T.Fatal(err)
	}
}

func (w *Fixture) DeletePolicy(name string) {
	w.T.Helper()
	if err := w.Engine.Policies.DeletePolicy(w.T.Context(), w.UserCall(w.Tenant, entity.Admin), name); err != nil {
		w.T.Fatal(err)
	}
}

// SearchOwnLog has the engine search its own audit log.
func SearchOwnLog(c *engine.Config) {
	c.Audit.Search = func(ctx context.Context, q *audit.Query, _ string, from map[string]uint64) []auditquery.NodeResult {
		own := *q
		own.Before = from["node_1"]
		found, err := c.AuditLog.(*SpyAuditLog).Search(ctx, own)
		if err != nil {
			return []auditquery.NodeResult{{Node: "node_1", Problem: err.Error()}}
		}
		return []auditquery.NodeResult{{Node: "node_1", SearchResult: found}}
	}
	c.Audit.Usage = func(ctx context.Context, q *audit.UsageQuery) []auditquery.NodeUsage {
		usage, err := c.AuditLog.(*SpyAuditLog).Usage(ctx, *q)
		if err != nil {
			return []auditquery.NodeUsage{{Node: "node_1", Problem: err.Error()}}
		}
		return []auditquery.NodeUsage{{Node: "node_1", Usage: usage}}
	}
}

package console

import (
	"cmp"
	"slices"

	"cryptoserve/api/wire"
)

func nodesURL(string) string { return pageURL("nodes") }

// nodeName returns the name of the node with the given ID.
func nodeName(v *request, id string) (string, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return "", err
	}
	for i := range c.Members {
		if c.Members[i].ID == id {
			return c.Members[i].Name, nil
		}
	}
	return "", errNotFound
}

// joinName returns the name of the node that made a join request.
func joinName(v *request, id string) (string, error) {
	joins, err := v.api.Joins(v.ctx)
	if i := slices.IndexFunc(joins, func(j wire.Join) bool { return j.ID == id }); i >= 0 {
		return joins[i].Name, nil
	}
	return "", cmp.Or(err, error(errNotFound))
}

// withJoinName replaces the ID of a join request in an audit record's cell with the name of its node.
func withJoinName(c cell, r *wire.AuditRecord) cell {
	for i := range r.Changes {
		if change := &r.Changes[i]; change.Object == "join" && change.ID == c.Text && change.Name != "" {
			return cell{Text: change.Name, Note: change.ID}
		}
	}
	return c
}

// planEffects returns the lines in more, followed by the effects that the node predicts for an operation.
func planEffects(v *request, act, target string, more ...string) ([]string, error) {
	plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: act, Target: target})
	return append(more, plan.Effects...), err
}

// warningSections shows a response's warnings, if it has any.
func warningSections(warnings []string) []section {
	if len(warnings) == 0 {
		return nil
	}

	lines := make([]string, len(warnings))
	for i, warning := range warnings {
		lines[i] = sentence(warning)
	}
	return []section{{Alerts: []alert{{Level: "warn", Lines: lines}}}}
}

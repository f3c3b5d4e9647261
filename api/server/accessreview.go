package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/service/incidents"
)

func (s *Server) reviewAccess(x *exchange) error {
	var q incidents.AccessQuery
	err := parseQuery(x.r.URL.RawQuery, &queryParams{limit: &q.Limit, texts: map[string]*string{
		"context": &q.Context, "key": &q.Key, "secret": &q.Secret, "application": &q.Application, "created_by": &q.CreatedBy,
		"after": &q.After,
	}})
	if err != nil {
		return err
	}
	return respondAs(x, wireAccessReview)(s.config.Engine.Incidents.ReviewAccess(x.r.Context(), &x.call, q))
}

func wireAccessReview(r *incidents.AccessReview) wire.AccessReview {
	out := wire.AccessReview{Entries: []wire.AccessEntry{}, Count: r.Total, Enabled: r.Enabled, Keys: r.Keys, KeyCount: r.KeyCount}
	out.Next = r.Next
	for _, e := range r.Entries {
		out.Entries = append(out.Entries, wire.AccessEntry{
			ID: e.ID, Name: e.Name, Status: e.Status.String(), Permissions: e.Permissions, Grants: e.Grants,
		})
	}
	return out
}

package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/service/confirmation"
)

// getOverview returns the node's status and the items that await the caller's decision.
func (s *Server) getOverview(x *exchange) error {
	list, err := s.config.Engine.Confirmation.Waiting(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	health := s.health()
	resp := wire.Overview{
		Summary: health.Summary, State: health.State, Reasons: health.Reasons, Health: s.healthReport(),
		Waiting: make([]wire.Waiting, 0, len(list)),
	}
	for _, w := range list {
		next := "Run 'cryptoserve approval show " + w.ID + "', then 'cryptoserve approval approve " + w.ID + "' or " +
			"'reject' with the same ID."
		what := w.Act + " " + w.Resource
		if w.Kind == confirmation.KindJoin {
			what = w.Resource
			next = "Run 'cryptoserve cluster joins' and compare the listed fingerprint with the fingerprint that " +
				"the new node displays."
		}
		resp.Waiting = append(resp.Waiting, wire.Waiting{
			Kind: w.Kind, ID: w.ID, What: what, Due: formatUnixMilli(w.ExpiresAt), NextStep: next,
		})
	}
	return x.respond(resp)
}

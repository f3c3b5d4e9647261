package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/service/policies"
)

func (s *Server) replayPolicy(x *exchange, in *wire.PolicyReplayRequest) error {
	replay := &policies.PolicyReplay{
		Name: in.Name, Expression: in.Expression, Contexts: in.Contexts, Operations: in.Operations, After: in.After,
		BeforeSaving: in.BeforeSaving,
	}
	var err error
	if in.From != "" {
		if replay.From, err = parseTime("from", in.From); err != nil {
			return err
		}
	} else {
		replay.From = s.config.Now().Add(-policies.ReplayedPeriod)
	}
	if in.To != "" {
		if replay.To, err = parseTime("to", in.To); err != nil {
			return err
		}
	}
	found, err := s.config.Engine.Policies.ReplayPolicy(x.r.Context(), &x.call, replay)
	if err != nil {
		return err
	}
	resp := wire.PolicyReplayResponse{
		Judged: found.Judged, Unmet: make([]wire.UnmetCalls, 0, len(found.Unmet)), RefusedAlready: found.Already,
		Unjudged: found.Unjudged, Lacking: make([]wire.MissingInput, 0, len(found.Lacking)),
		Missing: wireMissingLogs(found.Missing), More: wire.More{Next: found.Next},
	}
	for i := range found.Unmet {
		u := &found.Unmet[i]
		resp.Unmet = append(resp.Unmet, wire.UnmetCalls{
			Subject: u.Subject, Name: u.Name, Action: u.Action, Context: u.Context, Calls: u.Calls,
			First: formatTime(u.First), Last: formatTime(u.Last), Error: u.Error,
		})
	}
	for _, l := range found.Lacking {
		resp.Lacking = append(resp.Lacking, wire.MissingInput(l))
	}
	if !found.Reached.IsZero() {
		resp.SearchedTo = formatTime(found.Reached)
	}
	if in.BeforeSaving {
		resp.Warning = found.Warning()
	}
	return x.respond(resp)
}

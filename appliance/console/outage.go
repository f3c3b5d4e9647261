package console

import "cryptoserve/api/wire"

// outageLines returns the state of a node that does not serve, with its causes and recovery steps. It uses nothing but
// /health/state, so any visitor may see the result.
func (v *request) outageLines() []string {
	state, err := v.api.State(v.ctx)
	if err != nil || state.State != wire.StateFailed {
		return []string{"Try again in a moment."}
	}
	return describeOutage(&state)
}

func describeOutage(state *wire.State) []string {
	lines := []string{"The node's state is “" + state.State + "”."}
	for i, r := range state.Reasons {
		if i == 0 || r.Urgency == "page" { // the most urgent comes first
			lines = append(lines, sentence(r.Detail), "Next step: "+sentence(r.NextStep))
		}
	}
	return lines
}

// outageAlert is like outageLines, but returns nil if the node serves. It tries the readiness probe first, because the
// state is slower to collect.
func (v *request) outageAlert() *alert {
	if ready, err := v.api.Readiness(v.ctx); err != nil || ready.Status == "ok" {
		return nil
	}
	state, err := v.api.State(v.ctx)
	if err != nil || state.State != wire.StateFailed {
		return nil
	}
	return &alert{Level: "bad", Lines: describeOutage(&state)}
}

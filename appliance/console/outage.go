package console

import "cryptoserve/api/wire"

// outageDetails returns the state of a node that does not serve, with its causes, recovery steps and runbooks. It uses
// nothing but /health/state, so any visitor may see the result.
func (v *request) outageDetails() *alert {
	state, err := v.api.State(v.ctx)
	if err != nil || state.State != wire.StateFailed {
		return &alert{Level: "bad", Lines: []string{"Try again in a moment."}}
	}
	return describeOutage(&state)
}

func describeOutage(state *wire.State) *alert {
	a := &alert{Level: "bad", Lines: []string{"The node's state is “" + state.State + "”."}}
	for i, r := range state.Reasons {
		if i == 0 || r.Urgency == "page" { // the most urgent comes first
			a.Lines = append(a.Lines, sentence(r.Detail), "Next step: "+sentence(r.NextStep))
			help := findingHelp(r.Code)
			help.Text += ": " + r.Code
			a.Buttons = append(a.Buttons, help)
		}
	}
	return a
}

// outageAlert is like outageDetails, but returns nil if the node serves. It tries the readiness probe first, because
// the state is slower to collect.
func (v *request) outageAlert() *alert {
	if ready, err := v.api.Readiness(v.ctx); err != nil || ready.Status == "ok" {
		return nil
	}
	state, err := v.api.State(v.ctx)
	if err != nil || state.State != wire.StateFailed {
		return nil
	}
	return describeOutage(&state)
}

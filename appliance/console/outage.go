package console

import (
	"net/http"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/manual"
)

// outageDetails returns the state of a node that does not serve, with its causes, recovery step and runbooks. Such a
// node cannot verify a session, so the result has only fixed texts, and names no node or address.
func (v *request) outageDetails() *alert {
	state, err := v.api.State(v.ctx)
	if err != nil || state.State != wire.StateFailed {
		return &alert{Level: "bad", Lines: []string{"Try again in a moment."}}
	}
	v.showsOutage = true
	return describeOutage(&state)
}

func describeOutage(state *wire.State) *alert {
	a := &alert{Level: "bad", Lines: []string{"The node's state is “" + state.State + "”."}}
	next := "run 'cryptoserve status' on the node's host for the details."
	for i, r := range state.Reasons {
		if i == 0 || r.Urgency == "page" { // the most urgent comes first
			help := findingHelp(r.Code)
			help.Text += ": " + r.Code
			a.Buttons = append(a.Buttons, help)
		}
	}
	lacksQuorum := func(r wire.Reason) bool { return r.Code == "stale-replica" || r.Code == "no-majority" }
	if slices.ContainsFunc(state.Reasons, lacksQuorum) {
		a.Lines = append(a.Lines, "It cannot reach a quorum.")
		a.Buttons = append(a.Buttons, link{Text: "Runbook: quorum loss", URL: manual.URL("runbooks/quorum-loss.md")})
		next = "start or unseal the other nodes, and check the network between them. If most of them are lost " +
			"permanently, follow the runbook for quorum loss."
	}
	a.Lines = append(a.Lines, "Next step: "+next)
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
	v.showsOutage = true
	return describeOutage(&state)
}

// watchMode tells console.js how to keep a page truthful while it stays open. It is empty for a page that shows nothing
// about the node. Only the response to a GET request can be loaded again.
func (v *request) watchMode(status int) string {
	path := v.r.URL.Path
	repeatable := v.r.Method == http.MethodGet
	showsHealth := path == pageURL() || path == pageURL("tokens") || strings.HasPrefix(path, pageURL("nodes"))

	switch {
	case v.showsOutage && repeatable:
		return "outage"
	case v.showsOutage, v.user == nil:
		return ""
	case showsHealth && repeatable && status == http.StatusOK:
		return "health"
	default:
		return "content"
	}
}

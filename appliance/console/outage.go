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

var retentionLink = link{Text: "Audit retention", URL: pageURL("cluster-settings", "audit")}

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

	reports := func(code string) bool {
		return slices.ContainsFunc(state.Reasons, func(r wire.Reason) bool { return r.Code == code })
	}
	if reports("audit-unavailable") {
		a.Lines = append(a.Lines, "Its audit disk is stalled, full or faulty. If it is full, an operator can still sign "+
			"in and shorten the retention period.")
		a.Buttons = append(a.Buttons, retentionLink)
	}
	if reports("slow-disk") {
		a.Lines = append(a.Lines, "A data disk in the cluster is slow or stalled.")
	}
	if reports("data-disk-full") {
		a.Lines = append(a.Lines, "Its data disk is full or nearly full.")
	}
	if reports("members-outdated") {
		a.Lines = append(a.Lines, "It waits until the other nodes have started with this release.")
	}
	if reports("stale-replica") {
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

// backgroundHeader marks the page requests of console.js and their API calls, which leave the session idle.
const backgroundHeader = "Console-Background"

func (v *request) inBackground() bool { return v.r.Header.Get(backgroundHeader) != "" }

// redirectSignedOut sends a browser without a session to the sign-in page. A page that watches its node gets the node's
// outage instead, if there is one.
func (c *Console) redirectSignedOut(v *request, to string) {
	if v.inBackground() {
		if outage := v.outageAlert(); outage != nil {
			c.renderAlert(v, http.StatusServiceUnavailable, outage)
			return
		}
	}
	http.Redirect(v.w, v.r, to, http.StatusSeeOther)
}

// watchMode tells console.js how to keep a page truthful while it stays open. Only the response to a GET request can be
// loaded again, so the mode is empty for a form's result that already reports an outage.
func (v *request) watchMode(status int) string {
	path := v.r.URL.Path
	repeatable := v.r.Method == http.MethodGet
	showsHealth := path == pageURL() || path == pageURL("tokens") || strings.HasPrefix(path, pageURL("nodes"))

	switch {
	case v.showsOutage && repeatable:
		return "outage"
	case v.showsOutage, path == unsealPath:
		return ""
	case showsHealth && repeatable && status == http.StatusOK:
		return "health"
	default:
		return "content"
	}
}

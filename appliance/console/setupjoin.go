package console

import (
	"net/http"
	"strings"

	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
)

// joinRefreshSeconds is the reload interval of the join progress page.
const joinRefreshSeconds = "5"

func (s *setupWizard) joinPage(_ *request, b *setupSession) (*page, error) {
	return joinForm(b, b.joinAlert), nil
}

func joinForm(b *setupSession, why *alert) *page {
	fields := []field{{
		Name: "invitation", Label: "Invitation", Kind: textareaField, Required: true,
		Help: "A cluster operator creates an invitation on the Nodes page or with 'cryptoserve cluster invite'. " +
			"Each invitation admits one node.",
	}, {
		Name: "standby", Label: "Join as a standby", Kind: checkboxField,
		Help: "A standby replicates the cluster to a second site. It does not vote or serve requests.",
	}}
	if b.answers != nil {
		fields = withSubmitted(fields, formValues{b.answers})
	}
	questions := interview.OfferName(interview.Settings(b.host), b.dialed)
	return &page{
		Title: "Join a cluster", Lead: "Add this node to an existing cluster. It receives the cluster keys after " +
			"the request is approved.", Alert: why,
		Buttons: []link{{Text: "Create a new cluster", URL: setupPath}},
		Sections: []section{{Facts: b.clockFacts(), Form: &formSpec{
			URL: setupPath + "/join", Button: "Request to join", Fields: append(fields, questionFields(questions, b.answers)...),
		}}},
	}
}

// submitInvitation starts joining a cluster.
func (s *setupWizard) submitInvitation(v *request, b *setupSession) (*page, error) {
	b.answers, b.join, b.joinAlert = v.r.PostForm, nil, nil
	f := formValues{b.answers}
	in := wire.JoinCluster{Version: 1, Code: strings.Join(strings.Fields(f.Get("invitation")), ""), Config: parseAnswers(interview.Settings(b.host), f).Config}
	in.Standby = f.checked("standby")
	if _, err := v.api.JoinCluster(v.ctx, in); err != nil {
		why := answersAlert(interview.Settings(b.host), err)
		if why == nil {
			return nil, err
		}
		return s.renderRejection(v, http.StatusBadRequest, joinForm(b, why))
	}
	b.join = &in
	return s.redirect(v, "/joining")
}

// joiningPage shows the fingerprint that each approver must verify and reloads until the node has joined.
func (s *setupWizard) joiningPage(v *request, b *setupSession) (*page, error) {
	if b.join == nil {
		return s.redirect(v, "/join")
	}
	now, err := v.api.JoinCluster(v.ctx, *b.join)
	if why := answersAlert(interview.Settings(b.host), err); why != nil {
		b.join, b.joinAlert = nil, why // do not retry automatically
		return s.redirect(v, "/join")
	}
	if err != nil {
		return nil, err
	}
	if now.State == wire.JoinJoined {
		return s.redirectToSignIn(v)
	}
	p := &page{Title: "Waiting for approval", Lead: "This page refreshes automatically and opens the sign-in " +
		"page when the node has joined."}
	if v.query("still") == "" {
		v.w.Header().Set("Refresh", joinRefreshSeconds)
		p.Buttons = []link{{Text: "Pause automatic refresh", URL: setupPath + "/joining?still=yes"}}
	} else {
		p.Lead, p.Buttons = "", []link{{Text: "Refresh", URL: setupPath + "/joining"}}
	}
	if now.Fingerprint == "" {
		p.Sections = []section{{Text: []string{"The node has not reached the cluster yet."}}}
		return p, nil
	}
	p.Sections = []section{{
		Title: "Have the request approved", Text: []string{
			"Dual control can require two operators. Each opens the Nodes page in the cluster's console and verifies " +
				"this fingerprint. Share it out of band, for example by phone, so that an attacker on the network cannot alter it.",
			"After joining, the node uses a certificate issued by the cluster, so your browser may show another " +
				"warning.",
		},
		Facts: []fact{{"Fingerprint", mono(formatFingerprint(now.Fingerprint))}, {"Join request ID", mono(now.Join)}},
		Code:  &code{Label: "Approval command", Text: "cryptoserve cluster approve " + now.Join + " '" + formatFingerprint(now.Fingerprint) + "'"},
	}}
	return p, nil
}

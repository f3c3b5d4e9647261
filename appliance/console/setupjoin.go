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
		Help: "An operator of the cluster gets one under Nodes in the console, or with 'cryptoserve cluster invite'. It is good for one node.",
	}}
	if b.answers != nil {
		fields = withSubmitted(fields, formValues{b.answers})
	}
	return &page{
		Title: "Join a cluster", Lead: "This node gets the keys of a cluster that there is, once an operator has let it in.", Alert: why,
		Buttons: []link{{Text: "It is the first node instead", URL: setupPath}},
		Sections: []section{{Form: &formSpec{
			URL: setupPath + "/join", Button: "Ask to join", Fields: append(fields, questionFields(interview.Settings(b.host), b.answers)...),
		}}},
	}
}

// submitInvitation starts joining a cluster.
func (s *setupWizard) submitInvitation(v *request, b *setupSession) (*page, error) {
	b.answers, b.join, b.joinAlert = v.r.PostForm, nil, nil
	f := formValues{b.answers}
	in := wire.JoinCluster{Version: 1, Code: strings.Join(strings.Fields(f.Get("invitation")), ""), Config: parseAnswers(interview.Settings(b.host), f).Config}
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

// joiningPage shows the fingerprint that an operator must verify and reloads until the node has joined.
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
	p := &page{Title: "This node asks to join", Lead: "This page looks again by itself, and ends at the sign-in."}
	if v.query("still") == "" {
		v.w.Header().Set("Refresh", joinRefreshSeconds)
		p.Buttons = []link{{Text: "Keep the page still", URL: setupPath + "/joining?still=yes"}}
	} else {
		p.Lead, p.Buttons = "", []link{{Text: "Look again", URL: setupPath + "/joining"}}
	}
	if now.Fingerprint == "" {
		p.Sections = []section{{Text: []string{"It has not reached the cluster yet."}}}
		return p, nil
	}
	p.Sections = []section{{
		Title: "An operator lets it in", Text: []string{
			"In the console of the cluster they open Nodes, and compare these digits with what they see there. Read them out on the telephone, or " +
				"in any way that the network between the two machines cannot change.",
			"The node has a certificate of the cluster then, so your browser may warn once more.",
		},
		Facts: []fact{{"Fingerprint", mono(formatFingerprint(now.Fingerprint))}, {"Join", mono(now.Join)}},
		Code:  &code{Label: "On the command line", Text: "cryptoserve cluster approve " + now.Join + " '" + formatFingerprint(now.Fingerprint) + "'"},
	}}
	return p, nil
}

package console

import "regexp"

// signInFailures holds the reason and the next step for each failure of single sign-on that the API redirects with.
var signInFailures = map[string][2]string{
	"canceled": {"Single sign-on was canceled, or the identity provider declined it.", "Try again."},
	"expired": {
		"The sign-in expired, was already used, or was started in another browser or at another address.",
		"Allow cookies for this site, and try again.",
	},
	"denied": {
		"The identity provider confirmed your account, but it has no access to this appliance.",
		"Use another account, or ask an administrator for access.",
	},
	"invitation": {"The invitation is invalid, expired or already used.", "Ask for a new invitation."},
	"groups": {
		"The identity provider left out your groups, because you are in too many.",
		"Ask an operator to configure it to send application roles.",
	},
	"unverified": {
		"The identity provider rejected this appliance, or its response could not be verified.",
		"Ask an operator to check the single sign-on settings.",
	},
	"unknown-provider":     {"This identity provider is not configured.", "Choose another way to sign in."},
	"provider-unavailable": {"The identity provider is unavailable.", "Try again later, or tell an operator."},
	"unavailable":          {"This node cannot complete a sign-in now.", "Try another node, or tell an operator."},
	"busy":                 {"There were too many sign-in attempts.", "Try again in a few minutes."},
	"invalid":              {"The sign-in request was invalid, or conflicted with another change.", "Try again."},
}

var generatedRequestID = regexp.MustCompile(`^[0-9a-f]{16}-[0-9]{1,20}$`)

// signInFailure returns the alert for a failed single sign-on, or nil. Anyone can choose the query, so it only selects
// among fixed texts.
func signInFailure(v *request) *alert {
	texts, failed := signInFailures[v.query("failed")]
	if !failed {
		return nil
	}
	a := &alert{Level: "bad", Lines: []string{texts[0]}, Next: texts[1]}
	if id := v.query("request_id"); generatedRequestID.MatchString(id) {
		a.Lines = append(a.Lines, "Request ID: "+id)
	}
	return a
}

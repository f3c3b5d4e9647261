package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
)

// ceremonyField names the form field into which the user can paste ceremony.pem, the output of an earlier offline key
// ceremony.
const ceremonyField = "ceremony"

// checkedAnswers are setup answers that have passed validation.
type checkedAnswers struct {
	in    wire.FirstRun
	text  string // the answers as JSON, which is also valid YAML
	plan  string // hash of text; detects edits from another tab
	notes []wire.AnswerNote
}

func (s *setupWizard) questionsPage(v *request, b *setupSession) (*page, error) {
	p := questionsForm(b, s.inProgressAlert(b))
	if b.provisioned != nil && !s.replaced(b) {
		p.Buttons = []link{{Text: "Resume setup", URL: setupPath + "/papers", Primary: true}}
	}
	return p, nil
}

// inProgressAlert warns that the node is already provisioned but not yet started.
func (s *setupWizard) inProgressAlert(b *setupSession) *alert {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.latest == nil:
		return nil
	case b.provisioned != nil && s.latest.Cluster == b.provisioned.Cluster:
		return &alert{
			Level: "notice", Lines: []string{"The node is provisioned and is waiting for you to record its secrets."},
			Next: "Submitting different settings provisions the node again and invalidates any passwords and " +
				"shares that you have recorded.",
		}
	default:
		return &alert{
			Level: "warn", Lines: []string{"The node was provisioned from another browser and has not been started."},
			Next: "Continue in that browser if you can. Continuing here provisions the node again and invalidates " +
				"the secrets shown there.",
		}
	}
}

func questionsForm(b *setupSession, why *alert) *page {
	return &page{
		Title: "Set up this node", Lead: "Set up the first node of a new cluster. All settings are validated " +
			"before any changes are made.", Alert: why,
		Buttons: []link{{Text: "Join an existing cluster", URL: setupPath + "/join"}},
		Sections: []section{{Facts: b.clockFacts(), Form: &formSpec{
			URL: setupPath, Button: "Validate settings", GeneratesKey: true,
			Fields: questionFields(interview.OfferName(interview.Questions(b.host), b.dialed), b.answers),
		}}},
	}
}

// questionFields returns a form field for each question, filled in with any previously submitted values.
func questionFields(questions []interview.Question, submitted url.Values) []field {
	var fields []field
	for _, q := range questions {
		f := field{Name: q.Field, Label: q.Name, Kind: textField, Value: q.Default, Required: true, Help: sentence(q.Consequence)}
		if q.Choices != nil {
			f.Kind, f.Choices = selectField, choices([]string{q.Default}, q.Choices...)
		}
		fields = append(fields, f)
	}
	if interview.QuestionFor(questions, interview.Custodians) != nil {
		fields = append(fields, field{
			Name: ceremonyField, Label: "Contents of ceremony.pem", Kind: textareaField,
			Help: "Only if the custodians already received their shares in an offline key ceremony. Overrides the " +
				"custodians setting above.",
		})
	}
	if submitted != nil {
		fields = withSubmitted(fields, formValues{submitted})
	}
	return fields
}

// parseAnswers converts a submitted form to a setup request, using defaults for empty fields.
func parseAnswers(questions []interview.Question, f formValues) wire.FirstRun {
	in := interview.New()
	for _, q := range questions {
		text := cmp.Or(f.text(q.Field), q.Default)
		if q.Field == interview.Custodians {
			text = cmp.Or(f.text(ceremonyField), text)
		}
		q.Apply(&in, text)
	}
	return in
}

// joinLabels maps the API fields of a join that are not questions to their form labels.
var joinLabels = map[string]string{"code": "Invitation", "method": "Join method", "standby": "Join as a standby"}

// answersAlert converts an API error to an alert that names invalid fields by their form labels. It returns nil for
// errors that did not come from the API. withSetupCode has verified the code, so status 401 concerns an invitation.
func answersAlert(questions []interview.Question, err error) *alert {
	apiErr, ok := errors.AsType[*client.Error](err)
	if !ok {
		return nil
	}
	a := &alert{Level: "bad", Lines: []string{sentence(cmp.Or(apiErr.Detail, apiErr.Title))}}
	for _, f := range apiErr.Fields {
		name := f.Field
		if q := interview.QuestionFor(questions, f.Field); q != nil {
			name = q.Name
		}
		name = cmp.Or(joinLabels[name], name)
		a.Lines = append(a.Lines, sentence(strings.TrimPrefix(name+": "+f.Detail, ": ")))
	}
	return a
}

// submitAnswers validates the submitted answers and redirects to the review page.
func (s *setupWizard) submitAnswers(v *request, b *setupSession) (*page, error) {
	b.answers, b.checked = v.r.PostForm, nil
	questions := interview.Questions(b.host)
	in := parseAnswers(questions, formValues{b.answers})
	check, err := v.api.CheckFirstRun(v.ctx, in)
	if why := answersAlert(questions, err); why != nil {
		return s.renderRejection(v, http.StatusBadRequest, questionsForm(b, why))
	}
	if err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(in, "", "  ")
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	b.checked = &checkedAnswers{in: in, text: string(text), plan: hex.EncodeToString(sum[:8]), notes: check.Notes}
	return s.redirect(v, "/make")
}

func (s *setupWizard) reviewPage(v *request, b *setupSession) (*page, error) {
	if b.checked == nil {
		return s.redirect(v, "")
	}
	return reviewForm(b, nil), nil
}

func reviewForm(b *setupSession, why *alert) *page {
	in := &b.checked.in
	custodians := in.Custodians
	if strings.Contains(custodians, "\n") {
		custodians = "from ceremony.pem"
	}
	facts := []fact{{"Owners", listCell(in.Owners, "none")}, {"Custodians", text(custodians)}}
	facts = append(facts, fact{"Dual control", text(in.DualControl)})
	for _, q := range interview.Settings(b.host) {
		facts = append(facts, fact{q.Name, text(cmp.Or(formValues{b.answers}.text(q.Field), q.Default))})
	}
	facts = append(facts, b.clockFacts()...)
	notes := slices.DeleteFunc(slices.Clone(b.checked.notes), func(n wire.AnswerNote) bool { return n.Warning })
	warnings := slices.DeleteFunc(slices.Clone(b.checked.notes), func(n wire.AnswerNote) bool { return !n.Warning })
	verdict := "All settings are valid."
	if len(warnings) > 0 {
		verdict, why = "Some settings may not work.", cmp.Or(why, &alert{Level: "warn", Lines: noteLines(warnings)})
	}
	return &page{
		Title: "Review settings", Parent: &link{Text: "Edit settings", URL: setupPath}, Alert: why,
		Lead: verdict + " Provisioning takes a few seconds, or several minutes with some HSMs.",
		Sections: []section{
			{Title: "Notes", Text: noteLines(notes)},
			{Title: "Settings", Facts: facts, Form: &formSpec{
				URL: setupPath + "/make", Hidden: []field{{Name: "plan", Value: b.checked.plan}}, Button: "Provision node",
				GeneratesKey: true,
			}},
		},
	}
}

func noteLines(list []wire.AnswerNote) []string {
	lines := make([]string, 0, len(list))
	for _, n := range list {
		lines = append(lines, sentence(n.Detail))
	}
	return lines
}

// provision provisions the node. It is idempotent: a repeated submission returns the same result.
func (s *setupWizard) provision(v *request, b *setupSession) (*page, error) {
	if b.checked == nil {
		return s.redirect(v, "")
	}
	if b.checked.plan != v.r.PostForm.Get("plan") {
		return s.renderRejection(v, http.StatusConflict, reviewForm(b, &alert{
			Level: "warn", Lines: []string{"The settings have changed, possibly in another window, so the node " +
				"was not provisioned. Review the current settings below."},
		}))
	}
	// Continue if the browser disconnects, so that the result is available when it reconnects.
	record, err := v.api.FirstRun(context.WithoutCancel(v.ctx), b.checked.in)
	if err != nil { // a failed attempt also discards the result of an earlier one
		s.setProvisioned(b, nil)
	}
	if why := answersAlert(interview.Questions(b.host), err); why != nil {
		why.Next = "All changes were rolled back. Edit the settings or try again."
		return s.renderRejection(v, http.StatusBadRequest, reviewForm(b, why))
	}
	if err != nil {
		return nil, err
	}
	if b.provisioned == nil || b.provisioned.Cluster != record.Cluster {
		b.provisioned = &provisionedNode{FirstRunRecord: record, answers: b.checked.text, opened: make([]bool, len(record.Shares))}
		b.provisioned.backupDir = sharedDirectory(interview.Questions(b.host), formValues{b.answers})
	}
	s.setProvisioned(b, b.provisioned)
	return s.redirect(v, "/papers")
}

// setProvisioned stores the result of provisioning in session b and as the wizard's latest result. run is nil if
// provisioning failed.
func (s *setupWizard) setProvisioned(b *setupSession, run *provisionedNode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b.provisioned, s.latest = run, run
}

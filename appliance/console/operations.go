package console

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/access/rbac"
)

const operationPath = basePath + "/do/"

// operation is something that a user can do in the console. It has one page, which is also where the form is sent to.
type operation struct {
	name       string      // in its address
	permission rbac.Action // who is shown it
	label      string      // on buttons that lead to it
	// after names the operation whose button this one always follows; empty for operations that pages offer by name.
	after string
	title string // {} is what it is about
	// planName names the row of package impact that sets the confirmation level and selects the node's plan; empty if
	// the operation is not destructive.
	planName string
	// button is what the person presses; empty is label.
	button string
	// command does the same on the command line; {} is the target. It is never the name, which may match something
	// else.
	command string
	// targetName returns the display name of the target; nil means the target itself.
	targetName func(v *request, target string) (string, error)
	// defaultName is the display name if there is no target.
	defaultName string
	// fields are the questions, with today's answers.
	fields func(v *request, target string) ([]field, error)
	// plan says what will happen where the node makes no plan, or one that depends on the answers. When it changes
	// before the button is pressed, nothing is done.
	plan func(v *request, target string) ([]string, error)
	run  func(v *request, target string, f formValues) (outcome, error)
	// returnURL returns the page that shows the result.
	returnURL func(target string) string
	// notice is the message shown on that page.
	notice string
}

// outcome is what came of an act. Without parts the browser goes back to the page that shows it.
type outcome struct {
	sections  []section      // shown once
	approval  *wire.Approval // others must agree first
	returnURL string         // instead of that of the act
}

// allOperations lists all operations, and operationsByName indexes them.
var (
	allOperations = slices.Concat(contextOperations, versionOperations, keyOperations, policyOperations, applicationOperations, userOperations, accountOperations, passkeyOperations, approvalOperations,
		tenantOperations, clusterOperations, backupOperations, settingsOperations, holdOperations, legacyKeyOperations, []*operation{compareDigestsOperation, explainContextOperation})
	operationsByName = indexByName(allOperations)
)

func indexByName(list []*operation) map[string]*operation {
	all := make(map[string]*operation, len(list))
	for _, a := range list {
		if all[a.name] != nil {
			panic("console: two acts are called " + a.name)
		}
		all[a.name] = a
	}
	return all
}

// buttons returns buttons for those of the named operations that the user may run. What a list begins with stands out.
func (v *request) buttons(target string, names ...string) []link {
	var links []link
	var offered []*operation
	for _, name := range names {
		offered = append(offered, operationsByName[name])
		for _, a := range allOperations {
			if a.after == name {
				offered = append(offered, a)
			}
		}
	}
	for _, a := range offered {
		if v.can(a.permission) {
			primary := target == "" && len(links) == 0 && a.level() == rbac.NoConfirm
			links = append(links, link{Text: a.label, URL: a.url(target), Primary: primary, Danger: a.destructive()})
		}
	}
	return links
}

func (a *operation) url(target string) string {
	if target == "" {
		return operationPath + a.name + "/"
	}
	return operationPath + a.name + "/" + url.PathEscape(target)
}

// operationPage shows the form of an operation.
func operationPage(v *request) (*page, error) {
	a := operationsByName[v.pathValue("act")]
	if a == nil {
		return nil, errNotFound
	}
	return a.page(v, v.pathValue("target"), nil, nil)
}

// page returns the page of the act. With a form it is one that was sent and could not be carried out, for what the
// alert says.
func (a *operation) page(v *request, target string, submitted *formValues, why *alert) (*page, error) {
	name, err := a.displayName(v, target)
	if err != nil {
		return nil, err
	}
	p := &page{Title: strings.ReplaceAll(a.title, "{}", name), Alert: why}
	f := &formSpec{Button: a.button, Danger: a.destructive(), CancelURL: a.backURL(v, target)}
	if f.Button == "" {
		f.Button = a.label
	}
	plan, planDigest, err := a.effects(v, target)
	if err != nil {
		return nil, err
	}
	if len(plan) > 0 {
		p.Sections = append(p.Sections, section{Text: plan})
	}
	if a.fields != nil {
		if f.Fields, err = a.fields(v, target); err != nil {
			return nil, err
		}
	}
	f.Hidden = []field{{Name: "plan", Value: digest(f.Fields) + "." + planDigest}}
	if a.needsConfirmation(name) {
		f.Fields = append(f.Fields, field{
			Name: "confirm", Label: "To confirm, type " + name, Kind: textField, Required: true,
		})
	}
	if submitted != nil {
		f.Fields = withSubmitted(f.Fields, *submitted)
	}
	p.Sections = append(p.Sections, section{Form: f})
	if a.command != "" && !strings.HasPrefix(target, "-") { // which a command would take for an option
		p.Sections = append(p.Sections, section{
			Code: &code{
				Label: "The same on the command line", Text: strings.ReplaceAll(a.command, "{}", shellQuote(target)),
			},
		})
	}
	return p, nil
}

func (a *operation) displayName(v *request, target string) (string, error) {
	if target == "" {
		return a.defaultName, nil
	}
	if a.targetName == nil {
		return target, nil
	}
	return a.targetName(v, target)
}

// level is how much care the act needs.
func (a *operation) level() rbac.Confirmation {
	if row := impact.Find(a.planName); row != nil {
		return row.Level
	}
	return rbac.NoConfirm
}

// destructive reports whether the operation is destructive.
func (a *operation) destructive() bool {
	row := impact.Find(a.planName)
	return row != nil && !row.NonDestructive
}

// needsConfirmation reports whether the user must type the target's name. Where it has none, the form asks for it.
func (a *operation) needsConfirmation(name string) bool {
	return name != "" && a.level() >= rbac.ConfirmName
}

// effects returns what the operation will do, and a digest of that.
func (a *operation) effects(v *request, target string) (lines []string, planDigest string, err error) {
	switch {
	case a.plan != nil:
		lines, err = a.plan(v, target)
		return lines, digest(lines), err
	case a.planName != "":
		plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: a.planName, Target: target})
		return plan.Effects, plan.Plan, err
	default:
		return nil, digest(lines), nil
	}
}

func (a *operation) backURL(_ *request, target string) string {
	if a.returnURL == nil {
		return basePath + "/"
	}
	return a.returnURL(target)
}

// digest is of what a page says. Whoever sends the form has seen that.
func digest(of any) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%+q", of))
	return hex.EncodeToString(hash[:8])
}

// runOperation handles the submitted form of an operation.
func runOperation(v *request) (*page, error) {
	a := operationsByName[v.pathValue("act")]
	if a == nil {
		return nil, errNotFound
	}
	target := v.pathValue("target")
	submitted := formValues{v.r.PostForm}
	if why, err := a.checkSubmission(v, target, submitted); why != nil || err != nil {
		if err != nil {
			return nil, err
		}
		if why == staleFormAlert { // what was typed is about what was before
			return a.page(v, target, nil, why)
		}
		return a.page(v, target, &submitted, why)
	}
	out, err := a.run(v, target, submitted)
	if err != nil {
		if why := v.formAlert(err); why != nil {
			return a.page(v, target, &submitted, why)
		}
		return nil, err
	}
	back := a.backURL(v, target)
	if out.returnURL != "" {
		back = out.returnURL
	}
	switch {
	case out.approval != nil:
		return pendingApprovalPage(out.approval), nil
	case len(out.sections) > 0:
		done := a.notice
		if done == "" {
			done = "Done."
		}
		out.sections = append(out.sections, section{Buttons: []link{{Text: "Go on", URL: back, Primary: true}}})
		return &page{Title: done, Sections: out.sections}, nil
	default:
		http.Redirect(v.w, v.r, withNotice(back, a.name), http.StatusSeeOther)
		return nil, nil //nolint:nilnil // the answer is written
	}
}

// staleFormAlert is shown if the current values of a form have changed since it was rendered.
var staleFormAlert = &alert{
	Level: "warn", Lines: []string{"Something has changed since you opened this page. Nothing was done."},
	Next: "This is how it is now. Read it once more.",
}

// changedPlanAlert is shown if the effects of an operation have changed since its form was rendered.
var changedPlanAlert = &alert{
	Level: "warn", Lines: []string{"Nothing was done yet: this is what it will do now."},
	Next: "Read it, then press the button again.",
}

// checkSubmission returns an alert if the operation must not run yet: its effects have changed since the page was
// rendered, or the name was not typed.
func (a *operation) checkSubmission(v *request, target string, submitted formValues) (*alert, error) {
	var current []field
	var err error
	if a.fields != nil {
		if current, err = a.fields(v, target); err != nil {
			return nil, err
		}
	}
	before, seen, _ := strings.Cut(submitted.Get("plan"), ".")
	if before != digest(current) || seen == "" {
		return staleFormAlert, nil
	}
	if a.plan == nil && a.planName != "" { // the node compares it when it does the act
		v.ctx = client.WithPlan(v.ctx, seen)
	} else if _, now, err := a.effects(v, target); err != nil {
		return nil, err
	} else if now != seen { // also because of what was typed
		return changedPlanAlert, nil
	}
	name, err := a.displayName(v, target)
	if err != nil {
		return nil, err
	}
	if a.needsConfirmation(name) && submitted.text("confirm") != name {
		return &alert{Level: "warn", Lines: []string{"What you typed is not " + name + ". Nothing was done."}}, nil
	}
	return nil, nil //nolint:nilnil // no objection
}

// formAlert returns the alert to show above a form that can be resubmitted, or nil if the user must sign in or the node
// has failed.
func (v *request) formAlert(err error) *alert {
	var answer *fieldError
	if errors.As(err, &answer) {
		return &alert{Level: "bad", Lines: []string{sentence(answer.Error())}}
	}
	var apiErr *client.Error
	if errors.As(err, &apiErr) && apiErr.ActPlan != nil {
		return changedPlanAlert
	}
	if apiErr != nil && apiErr.Status != http.StatusUnauthorized {
		return &alert{Level: "bad", Lines: v.errorLines(apiErr)}
	}
	return nil
}

func pendingApprovalPage(a *wire.Approval) *page {
	return &page{
		Title: "Others must agree first",
		Alert: &alert{Level: "notice", Lines: []string{
			"Nothing has changed yet. " + plural(a.Required,
				"approval") + " needed until " + timeCell(a.ExpiresAt).Text + ".",
		}},
		Sections: []section{{
			Buttons: []link{{Text: "Show the request", URL: pageURL("approvals", a.ID), Primary: true}},
		}},
	}
}

// withNotice adds to an address which act led there, so that the page can say so.
func withNotice(to, name string) string {
	separator := "?"
	if strings.Contains(to, "?") {
		separator = "&"
	}
	return to + separator + "did=" + name
}

func noticeOf(v *request) string {
	// Links of other sites must not say that something was done. Old browsers do not tell where a link is.
	from := v.r.Header.Get("Sec-Fetch-Site")
	if a := operationsByName[v.query("did")]; a != nil && v.r.Method == http.MethodGet &&
		(from == "" || from == "same-origin") {
		if a.notice != "" {
			return a.notice
		}
		return "Done."
	}
	return ""
}

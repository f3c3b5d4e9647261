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
	"cryptoserve/engine/access/danger"
	"cryptoserve/engine/access/rights"
)

const actPath = root + "/do/"

// act is something that a person can do. It has one page, which is also where the form is sent to.
type act struct {
	name  string        // in its address
	needs rights.Action // who is shown it
	label string        // on buttons that lead to it
	// beside is the act whose button its own stands behind, wherever that is; empty for acts that pages offer by name.
	beside string
	title  string // {} is what it is about
	// takes is the row of package danger that says how much care it needs, and whose plan the node makes; empty for what takes nothing away.
	takes string
	// button is what the person presses; empty is label.
	button string
	// command does the same on the command line; {} is the target. It is never the name, which may match something else.
	command string
	// about is what people call the target; nil is the target itself.
	about func(v *visit, target string) (string, error)
	// whole is what it is about when there is no target.
	whole string
	// fields are the questions, with today's answers.
	fields func(v *visit, target string) ([]field, error)
	// plan says what will happen where the node makes no plan, or one that depends on the answers. When it changes before the button is
	// pressed, nothing is done.
	plan func(v *visit, target string) ([]string, error)
	do   func(v *visit, target string, f form) (outcome, error)
	// back is the page that shows what has changed.
	back func(target string) string
	// done is what is said there.
	done string
}

// outcome is what came of an act. Without parts the browser goes back to the page that shows it.
type outcome struct {
	parts   []part         // shown once
	waiting *wire.Approval // others must agree first
	back    string         // instead of that of the act
}

// everyAct lists all acts, and acts has them by name.
var (
	everyAct = slices.Concat(contextActs, versionActs, keyActs, policyActs, applicationActs, peopleActs, accountActs, passkeyActs, approvalActs,
		tenantActs, clusterActs, backupActs, settingsActs, holdActs, oldKeyActs, []*act{digestsAct, explainAct})
	acts = byName(everyAct)
)

func byName(list []*act) map[string]*act {
	all := make(map[string]*act, len(list))
	for _, a := range list {
		if all[a.name] != nil {
			panic("console: two acts are called " + a.name)
		}
		all[a.name] = a
	}
	return all
}

// offer returns buttons for those of the acts that the person may do. What a list begins with stands out.
func (v *visit) offer(target string, names ...string) []link {
	var links []link
	var offered []*act
	for _, name := range names {
		offered = append(offered, acts[name])
		for _, a := range everyAct {
			if a.beside == name {
				offered = append(offered, a)
			}
		}
	}
	for _, a := range offered {
		if v.may(a.needs) {
			links = append(links, link{Text: a.label, To: a.address(target), Strong: target == "" && len(links) == 0 && a.level() == rights.NoConfirm, Danger: a.warns()})
		}
	}
	return links
}

func (a *act) address(target string) string {
	if target == "" {
		return actPath + a.name + "/"
	}
	return actPath + a.name + "/" + url.PathEscape(target)
}

// askAct shows the page of an act.
func askAct(v *visit) (*page, error) {
	a := acts[v.name("act")]
	if a == nil {
		return nil, errNoPage
	}
	return a.page(v, v.name("target"), nil, nil)
}

// page returns the page of the act. With a form it is one that was sent and could not be carried out, for what the alert says.
func (a *act) page(v *visit, target string, sent *form, why *alert) (*page, error) {
	name, err := a.subject(v, target)
	if err != nil {
		return nil, err
	}
	p := &page{Title: strings.ReplaceAll(a.title, "{}", name), Alert: why}
	f := &formPart{Button: a.button, Danger: a.warns(), Back: a.backFrom(v, target)}
	if f.Button == "" {
		f.Button = a.label
	}
	plan, digestOfPlan, err := a.consequences(v, target)
	if err != nil {
		return nil, err
	}
	if len(plan) > 0 {
		p.Parts = append(p.Parts, part{Text: plan})
	}
	if a.fields != nil {
		if f.Fields, err = a.fields(v, target); err != nil {
			return nil, err
		}
	}
	f.Hidden = []field{{Name: "plan", Value: digest(f.Fields) + "." + digestOfPlan}}
	if a.asksFor(name) {
		f.Fields = append(f.Fields, field{Name: "confirm", Label: "To confirm, type " + name, Kind: textField, Required: true})
	}
	if sent != nil {
		f.Fields = filled(f.Fields, *sent)
	}
	p.Parts = append(p.Parts, part{Form: f})
	if a.command != "" && !strings.HasPrefix(target, "-") { // which a command would take for an option
		p.Parts = append(p.Parts, part{Code: &code{Label: "The same on the command line", Text: strings.ReplaceAll(a.command, "{}", shellWord(target))}})
	}
	return p, nil
}

func (a *act) subject(v *visit, target string) (string, error) {
	if target == "" {
		return a.whole, nil
	}
	if a.about == nil {
		return target, nil
	}
	return a.about(v, target)
}

// level is how much care the act needs.
func (a *act) level() rights.Confirmation {
	if row := danger.Find(a.takes); row != nil {
		return row.Level
	}
	return rights.NoConfirm
}

// warns reports whether the act takes something away.
func (a *act) warns() bool {
	row := danger.Find(a.takes)
	return row != nil && !row.Harmless
}

// asksFor reports whether people type the name of what it is about. Where it has none, the form asks for it.
func (a *act) asksFor(name string) bool { return name != "" && a.level() >= rights.ConfirmName }

// consequences says what will happen, with its digest.
func (a *act) consequences(v *visit, target string) (lines []string, digestOfPlan string, err error) {
	switch {
	case a.plan != nil:
		lines, err = a.plan(v, target)
		return lines, digest(lines), err
	case a.takes != "":
		plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: a.takes, Target: target})
		return plan.Effects, plan.Plan, err
	default:
		return nil, digest(lines), nil
	}
}

func (a *act) backFrom(_ *visit, target string) string {
	if a.back == nil {
		return root + "/"
	}
	return a.back(target)
}

// digest is of what a page says. Whoever sends the form has seen that.
func digest(of any) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%+q", of))
	return hex.EncodeToString(hash[:8])
}

// doAct carries an act out.
func doAct(v *visit) (*page, error) {
	a := acts[v.name("act")]
	if a == nil {
		return nil, errNoPage
	}
	target := v.name("target")
	sent := form{v.r.PostForm}
	if why, err := a.objection(v, target, sent); why != nil || err != nil {
		if err != nil {
			return nil, err
		}
		if why == staleForm { // what was typed is about what was before
			return a.page(v, target, nil, why)
		}
		return a.page(v, target, &sent, why)
	}
	out, err := a.do(v, target, sent)
	if err != nil {
		if why := v.refusal(err); why != nil {
			return a.page(v, target, &sent, why)
		}
		return nil, err
	}
	back := a.backFrom(v, target)
	if out.back != "" {
		back = out.back
	}
	switch {
	case out.waiting != nil:
		return waitingPage(out.waiting), nil
	case len(out.parts) > 0:
		done := a.done
		if done == "" {
			done = "Done."
		}
		out.parts = append(out.parts, part{Acts: []link{{Text: "Go on", To: back, Strong: true}}})
		return &page{Title: done, Parts: out.parts}, nil
	default:
		http.Redirect(v.w, v.r, withNotice(back, a.name), http.StatusSeeOther)
		return nil, nil //nolint:nilnil // the answer is written
	}
}

// staleForm is for a form whose answers of today have changed.
var staleForm = &alert{
	Level: "warn", Lines: []string{"Something has changed since you opened this page. Nothing was done."}, Next: "This is how it is now. Read it once more.",
}

// changedPlan is for an act that would do something else by now.
var changedPlan = &alert{
	Level: "warn", Lines: []string{"Nothing was done yet: this is what it will do now."}, Next: "Read it, then press the button again.",
}

// objection says why the act is not carried out yet: what it does has changed since the page was made, or the name was not typed.
func (a *act) objection(v *visit, target string, sent form) (*alert, error) {
	var today []field
	var err error
	if a.fields != nil {
		if today, err = a.fields(v, target); err != nil {
			return nil, err
		}
	}
	before, seen, _ := strings.Cut(sent.Get("plan"), ".")
	if before != digest(today) || seen == "" {
		return staleForm, nil
	}
	if a.plan == nil && a.takes != "" { // the node compares it when it does the act
		v.ctx = client.WithPlan(v.ctx, seen)
	} else if _, now, err := a.consequences(v, target); err != nil {
		return nil, err
	} else if now != seen { // also because of what was typed
		return changedPlan, nil
	}
	name, err := a.subject(v, target)
	if err != nil {
		return nil, err
	}
	if a.asksFor(name) && sent.text("confirm") != name {
		return &alert{Level: "warn", Lines: []string{"What you typed is not " + name + ". Nothing was done."}}, nil
	}
	return nil, nil //nolint:nilnil // no objection
}

// refusal returns what to say above a form that can be sent again: nil when the person must sign in, or the fault is the node's.
func (v *visit) refusal(err error) *alert {
	var answer *answerError
	if errors.As(err, &answer) {
		return &alert{Level: "bad", Lines: []string{sentence(answer.Error())}}
	}
	var refused *client.Error
	if errors.As(err, &refused) && refused.ActPlan != nil {
		return changedPlan
	}
	if refused != nil && refused.Status != http.StatusUnauthorized {
		return &alert{Level: "bad", Lines: v.explain(refused)}
	}
	return nil
}

func waitingPage(a *wire.Approval) *page {
	return &page{
		Title: "Others must agree first",
		Alert: &alert{Level: "notice", Lines: []string{
			"Nothing has changed yet. " + plural(a.Required, "approval") + " needed until " + when(a.ExpiresAt).Text + ".",
		}},
		Parts: []part{{Acts: []link{{Text: "Show the request", To: at("approvals", a.ID), Strong: true}}}},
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

func noticeOf(v *visit) string {
	// Links of other sites must not say that something was done. Old browsers do not tell where a link is.
	from := v.r.Header.Get("Sec-Fetch-Site")
	if a := acts[v.query("did")]; a != nil && v.r.Method == http.MethodGet && (from == "" || from == "same-origin") {
		if a.done != "" {
			return a.done
		}
		return "Done."
	}
	return ""
}

// shellWord quotes a name for a shell where it needs that.
func shellWord(s string) string {
	safe := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_./:@", r)
	}
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return !safe(r) }) < 0 {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// reason is a field that most grave acts have.
func reason(required bool) field {
	return field{Name: "reason", Label: "Reason", Kind: textField, Required: required, Help: "Others read it when they look back."}
}

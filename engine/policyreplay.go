package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// maxReplayRows is how many kinds of unmet calls end an answer.
const maxReplayRows = 1000

// PolicyReplay is a policy that is not saved, and from when to when it is tried on the calls that the audit logs have.
type PolicyReplay struct {
	Name       string // of the saved policy whose place it would take; may be empty
	Expression string
	Contexts   []string // empty means all, as in a policy
	Operations []string
	From, To   time.Time
	After      string // Next of an answer
}

// UnmetCalls are calls of one kind that succeeded and do not meet the policy.
type UnmetCalls struct {
	Subject, Name   string // Name is empty when the application is gone
	Action, Context string
	Error           string // why the rule has no answer for one of them, which counts as not met; empty when it has
	Calls           int
	First, Last     time.Time
}

// MissingInput is what the policy reads of calls that cannot be judged, since nothing has it any more.
type MissingInput struct {
	Input string
	Calls int
}

// ReplayedPolicy is what a policy would have made of past calls.
type ReplayedPolicy struct {
	Judged   int          // calls that it is about and that could be judged
	Unmet    []UnmetCalls // those that occur most come first
	Already  int          // calls that do not meet it either, but that saved policies refuse by now
	Unjudged int
	Lacking  []MissingInput // a call can lack several
	Reached  time.Time      // back to which all calls were looked at; zero when that is the whole time
	Next     string         // where it goes on; empty at the end
	Missing  []auditquery.NodeResult
}

// ReplayPolicy tries a policy on calls that succeeded, the newest first, by the same rules and inputs as the operations themselves, as if it
// were enforced. What the audit log does not tell of them, such as the team of an application, is taken as it is today.
func (e *Engine) ReplayPolicy(ctx context.Context, c *usecase.Call, in *PolicyReplay) (*ReplayedPolicy, error) {
	r := c.Begin(rbac.ReplayPolicy)
	r.Resource = in.Expression
	_, err := e.base.AuthorizeUser(c, rbac.ReplayPolicy)
	var out *ReplayedPolicy
	if err == nil {
		out, err = e.replayPolicy(ctx, c, in)
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return out, nil
}

func (e *Engine) replayPolicy(ctx context.Context, c *usecase.Call, in *PolicyReplay) (*ReplayedPolicy, error) {
	id, epoch := c.Subject.Tenant, e.store.Epoch()
	tenant := e.store.View().Tenant(id)
	p, err := e.newPolicy(id, &PolicySpec{
		Name: cmp.Or(in.Name, "proposed"), Expression: in.Expression, Contexts: in.Contexts, Operations: in.Operations, Disabled: true,
	}, tenant.Policy(in.Name))
	if err != nil {
		return nil, err
	}
	p.Status = directory.Enabled // it is judged by, not counted among those in force
	rule, err := rules.CompilePartial(in.Expression)
	if err != nil {
		return nil, err
	}
	replay := &policyReplayer{policy: p, rule: rule, decoder: newUseDecoder(tenant), unmet: map[[3]string]*UnmetCalls{},
		missing: map[string]int{}}
	for _, s := range e.policyCache.forTenant(id, tenant, epoch) {
		if strictness(s.Enforcement) > strictness(directory.EnforceWarn) && s.Name != in.Name {
			replay.saved = append(replay.saved, s)
		}
	}
	q := audit.Query{From: in.From, To: in.To, Actions: PolicyOperations(), Result: audit.Success.String()}
	if len(in.Contexts) == 1 { // by which a log has an index
		q.Context = in.Contexts[0]
	}
	walked, err := e.WalkAudit(ctx, c, q, in.After, func(r *audit.Entry) bool {
		replay.evaluate(r)
		return len(replay.unmet) < maxReplayRows
	})
	if err != nil {
		return nil, err
	}
	return replay.report(walked), nil
}

// policyReplayer evaluates past calls against one policy.
type policyReplayer struct {
	policy  *directory.Policy
	rule    *rules.Partial
	saved   []*compiledPolicy // others that are enforced
	decoder *useDecoder

	evaluated, alreadyDenied, undecided int
	unmet                               map[[3]string]*UnmetCalls // by subject, action and context
	missing                             map[string]int
}

// replayVerdict is what the policy would have made of a call or an item of a batch. That of a batch is the last in this
// order.
type replayVerdict int

const (
	verdictNotApplicable replayVerdict = iota
	verdictMet
	verdictAlreadyDenied // by a saved policy, whatever this one says
	verdictUndecided
	verdictNewlyDenied
)

// evaluate counts a call.
func (p *policyReplayer) evaluate(r *audit.Entry) {
	at, _ := time.Parse(time.RFC3339Nano, r.Time) // the log wrote it
	verdict, missingInputs, cause := verdictNotApplicable, map[string]bool{}, ""
	for _, uses := range p.decoder.usesOf(r) {
		one, err := p.evaluateUses(uses, at, missingInputs)
		if verdict = max(verdict, one); err != nil {
			cause = publicDetail(err)
		}
	}
	switch verdict {
	case verdictNotApplicable:
		return
	case verdictUndecided:
		p.undecided++
		for name := range missingInputs {
			p.missing[name]++
		}
		return
	case verdictAlreadyDenied:
		p.alreadyDenied++
	case verdictNewlyDenied:
		p.addUnmet(r, at, cause)
	case verdictMet:
	}
	p.evaluated++
}

// evaluateUses evaluates what is refused together, and adds what it lacks for that. The error says why the rule has no
// answer.
func (p *policyReplayer) evaluateUses(
	uses []loggedUse, at time.Time, missingInputs map[string]bool,
) (verdict replayVerdict, err error) {
	for _, u := range usesForPolicy(p.policy, uses) {
		pass, missing, failure := u.evaluate(p.rule, at)
		switch {
		case len(missing) > 0:
			verdict = max(verdict, verdictUndecided)
			for _, name := range missing {
				missingInputs[name] = true
			}
		case pass:
			verdict = max(verdict, verdictMet)
		default:
			verdict, err = verdictNewlyDenied, failure
		}
	}
	if verdict > verdictAlreadyDenied &&
		slices.ContainsFunc(uses, func(u loggedUse) bool { return u.deniedBy(p.saved, at) }) {
		return verdictAlreadyDenied, nil
	}
	return verdict, err
}

// addUnmet adds a call that does not meet the policy.
func (p *policyReplayer) addUnmet(r *audit.Entry, at time.Time, cause string) {
	kind := [3]string{r.Subject, r.Action, r.Context}
	u := p.unmet[kind]
	if u == nil {
		u = &UnmetCalls{Subject: r.Subject, Action: r.Action, Context: r.Context, First: at, Last: at}
		if app := p.decoder.tenant.Application(r.Subject); app != nil {
			u.Name = app.Name
		}
		p.unmet[kind] = u
	}
	u.Calls++
	u.Error = cmp.Or(u.Error, cause)
	if at.Before(u.First) { // they come the newest first, but clocks can be set
		u.First = at
	}
	if at.After(u.Last) {
		u.Last = at
	}
}

// report sorts what was counted into an answer.
func (p *policyReplayer) report(walked *auditquery.SearchResult) *ReplayedPolicy {
	out := &ReplayedPolicy{
		Judged: p.evaluated, Already: p.alreadyDenied, Unjudged: p.undecided, Reached: walked.Reached,
		Next: walked.Next, Missing: walked.Missing,
	}
	for _, u := range p.unmet {
		out.Unmet = append(out.Unmet, *u)
	}
	slices.SortFunc(out.Unmet, func(a, b UnmetCalls) int {
		return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Action, b.Action), cmp.Compare(a.Context, b.Context))
	})
	for _, name := range slices.Sorted(maps.Keys(p.missing)) {
		out.Lacking = append(out.Lacking, MissingInput{name, p.missing[name]})
	}
	return out
}

package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// replayRows is how many kinds of unmet calls end an answer.
const replayRows = 1000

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
	r := c.Begin(rights.ReplayPolicy)
	r.Resource = in.Expression
	_, err := e.base.AuthorizeUser(c, rights.ReplayPolicy)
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
	id, epoch := c.Subject.Tenant, e.ledger.Epoch()
	tenant := e.ledger.View().Tenant(id)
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
	replay := &replay{policy: p, rule: rule, past: newPast(tenant), unmet: map[[3]string]*UnmetCalls{}, lacking: map[string]int{}}
	for _, s := range e.rulebooks.of(id, tenant, epoch) {
		if strictness(s.Enforcement) > strictness(directory.EnforceWarn) && s.Name != in.Name {
			replay.saved = append(replay.saved, s)
		}
	}
	q := audit.Query{From: in.From, To: in.To, Actions: PolicyOperations(), Result: audit.Success.String()}
	if len(in.Contexts) == 1 { // by which a log has an index
		q.Context = in.Contexts[0]
	}
	walked, err := e.WalkAudit(ctx, c, q, in.After, func(r *audit.Entry) bool {
		replay.judge(r)
		return len(replay.unmet) < replayRows
	})
	if err != nil {
		return nil, err
	}
	return replay.report(walked), nil
}

// replay judges past calls by one policy.
type replay struct {
	policy *directory.Policy
	rule   *rules.Partial
	saved  []*compiledPolicy // others that are enforced
	past   *past

	judged, already, unjudged int
	unmet                     map[[3]string]*UnmetCalls // by subject, action and context
	lacking                   map[string]int
}

// pastVerdict is what the policy would have made of a call or an item of a batch. That of a batch is the last in this order.
type pastVerdict int

const (
	notConcerned pastVerdict = iota
	meets
	refusedAlready // by a saved policy, whatever this one says
	unknowable
	refusedNewly
)

// judge counts a call.
func (p *replay) judge(r *audit.Entry) {
	at, _ := time.Parse(time.RFC3339Nano, r.Time) // the log wrote it
	verdict, lacks, why := notConcerned, map[string]bool{}, ""
	for _, uses := range p.past.usesOf(r) {
		one, err := p.judgeUses(uses, at, lacks)
		if verdict = max(verdict, one); err != nil {
			why = detailOf(err)
		}
	}
	switch verdict {
	case notConcerned:
		return
	case unknowable:
		p.unjudged++
		for name := range lacks {
			p.lacking[name]++
		}
		return
	case refusedAlready:
		p.already++
	case refusedNewly:
		p.miss(r, at, why)
	case meets:
	}
	p.judged++
}

// judgeUses judges what is refused together, and adds what it lacks for that. The error says why the rule has no answer.
func (p *replay) judgeUses(uses []pastUse, at time.Time, lacks map[string]bool) (verdict pastVerdict, err error) {
	for _, u := range under(p.policy, uses) {
		pass, missing, failure := u.judge(p.rule, at)
		switch {
		case len(missing) > 0:
			verdict = max(verdict, unknowable)
			for _, name := range missing {
				lacks[name] = true
			}
		case pass:
			verdict = max(verdict, meets)
		default:
			verdict, err = refusedNewly, failure
		}
	}
	if verdict > refusedAlready && slices.ContainsFunc(uses, func(u pastUse) bool { return u.refusedBy(p.saved, at) }) {
		return refusedAlready, nil
	}
	return verdict, err
}

// miss adds a call that does not meet the policy.
func (p *replay) miss(r *audit.Entry, at time.Time, why string) {
	kind := [3]string{r.Subject, r.Action, r.Context}
	u := p.unmet[kind]
	if u == nil {
		u = &UnmetCalls{Subject: r.Subject, Action: r.Action, Context: r.Context, First: at, Last: at}
		if app := p.past.tenant.Application(r.Subject); app != nil {
			u.Name = app.Name
		}
		p.unmet[kind] = u
	}
	u.Calls++
	u.Error = cmp.Or(u.Error, why)
	if at.Before(u.First) { // they come the newest first, but clocks can be set
		u.First = at
	}
	if at.After(u.Last) {
		u.Last = at
	}
}

// report sorts what was counted into an answer.
func (p *replay) report(walked *auditquery.SearchResult) *ReplayedPolicy {
	out := &ReplayedPolicy{
		Judged: p.judged, Already: p.already, Unjudged: p.unjudged, Reached: walked.Reached, Next: walked.Next, Missing: walked.Missing,
	}
	for _, u := range p.unmet {
		out.Unmet = append(out.Unmet, *u)
	}
	slices.SortFunc(out.Unmet, func(a, b UnmetCalls) int {
		return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Action, b.Action), cmp.Compare(a.Context, b.Context))
	})
	for _, name := range slices.Sorted(maps.Keys(p.lacking)) {
		out.Lacking = append(out.Lacking, MissingInput{name, p.lacking[name]})
	}
	return out
}

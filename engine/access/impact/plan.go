package impact

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/lp"
)

// Plan says what an act will do.
type Plan struct {
	Operation string
	Target    string // as it was asked for
	Name      string // what people call the target, and type from rbac.ConfirmName on
	Level     rbac.Confirmation
	Effects   []Effect
	// Approvers is how many others must agree before anything happens.
	Approvers int
	// owner is the tenant whose settings ask for them; nil is that of whoever asks.
	owner Tenant
}

// Effect is one thing that will happen, in a sentence. Numbers and times that move by themselves while people read stand in Text alone:
// a plan counts as changed when a Fact has changed, and an effect may have none.
type Effect struct{ Text, Fact string }

// effect returns an Effect whose whole text counts as its fact.
func effect(format string, args ...any) Effect {
	text := fmt.Sprintf(format, args...)
	return Effect{text, text}
}

// volatileEffect is an effect with numbers that change all the time. fact is what must not.
func volatileEffect(fact, format string, args ...any) Effect {
	return Effect{fmt.Sprintf(format, args...), fact}
}

// Plan returns the plan of the operation for a target.
func (a *Operation) Plan(f *Facts, target string) (*Plan, error) {
	if a.plan == nil {
		return nil, fault.New(fault.Malformed, op, "the act "+a.Name+" has a plan of its own: its route returns it when it is asked without one")
	}
	p, err := a.plan(f, target)
	if err != nil {
		return nil, err
	}
	p.Operation, p.Target, p.Level = a.Name, target, a.Level
	if a.approvalRule != "" {
		if p.owner == nil {
			p.owner = f.Tenant
		}
		if p.Approvers = p.owner.Record().EffectiveSettings().Approvers(a.approvalRule); p.Approvers > 0 {
			p.Effects = append(p.Effects, effect("Nothing happens before %s.", plural(p.Approvers, "other person agrees", "other people agree")))
		}
	}
	return p, nil
}

const op = "engine.danger"

// Digest identifies the plan and says what it is of: ACT:TARGET:HASH.
func (p *Plan) Digest() string {
	b := lp.Append(lp.Append(lp.Append(lp.Append(nil, "cryptoserve/act/1"), p.Operation), p.Target), p.Name)
	b = lp.Append(b, fmt.Sprint(p.Level, p.Approvers))
	for _, e := range p.Effects {
		if e.Fact != "" {
			b = lp.Append(b, e.Fact)
		}
	}
	sum := sha256.Sum256(b)
	return p.Operation + ":" + url.QueryEscape(p.Target) + ":" + hex.EncodeToString(sum[:16])
}

// ParseDigest returns the act and the target of a plan's digest.
func ParseDigest(digest string) (a *Operation, target string, err error) {
	parts := strings.Split(digest, ":")
	if len(parts) == 3 {
		if a = Find(parts[0]); a != nil {
			target, err = url.QueryUnescape(parts[1])
		}
	}
	if a == nil || err != nil {
		return nil, "", fault.New(fault.Malformed, op, "this is not the digest of a plan")
	}
	return a, target, nil
}

// PlanChangedError refuses an act whose plan is another one by now.
type PlanChangedError struct{ Plan *Plan }

var errChanged = fault.New(fault.Conflict, op, "nothing was done: what the act would do is not what you have seen; look at the new plan")

func (e *PlanChangedError) Error() string { return errChanged.Error() }

func (e *PlanChangedError) Unwrap() error { return errChanged }

// notFound returns the error for a target that does not exist.
func notFound(what string) error { return fault.New(fault.NotFound, op, "there is no such "+what) }

// newPlan returns a plan for the named target.
func newPlan(name string, effects ...Effect) *Plan { return &Plan{Name: name, Effects: effects} }

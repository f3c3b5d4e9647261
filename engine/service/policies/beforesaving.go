package policies

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Before a policy is saved, the requests of the last ReplayedPeriod are replayed, newest first, for at most replayTimeout.
const (
	ReplayedPeriod = 24 * time.Hour
	replayTimeout  = time.Second
)

// denies reports whether a policy with this enforcement denies the requests that violate it.
func denies(e entity.Enforcement) bool {
	return policyeval.Strictness(e) > policyeval.Strictness(entity.EnforceWarn)
}

// trafficWarnings warns if a policy that is about to be saved would deny recent requests. A failed replay yields nothing.
func (s *Service) trafficWarnings(ctx context.Context, c *usecase.Call, p *entity.Policy) []string {
	if p.Status != entity.Enabled || !denies(p.Enforcement) {
		return nil
	}

	replayed, err := s.replayPolicy(ctx, c, &PolicyReplay{
		Name: p.Name, Expression: p.Expression, Contexts: p.Contexts, Operations: p.Operations, BeforeSaving: true,
	})
	if err != nil || len(replayed.Unmet) == 0 {
		return nil
	}
	return []string{replayed.Warning()}
}

// Warning summarizes the calls that the policy would have denied. It is empty if there are none.
func (r *ReplayedPolicy) Warning() string {
	if len(r.Unmet) == 0 {
		return ""
	}

	denied := 0
	for i := range r.Unmet {
		denied += r.Unmet[i].Calls
	}

	most := &r.Unmet[0]
	return fmt.Sprintf("this policy would have denied %d of %d recent requests, such as %s by %s in context %s",
		denied, r.Judged, most.Action, cmp.Or(most.Name, most.Subject), most.Context)
}

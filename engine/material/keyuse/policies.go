package keyuse

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// attachPolicies stores the policies that apply to the action in the authorization decision p.
func (s *Service) attachPolicies(p *Plan, app *entity.Application, action rbac.Action, epoch uint64) {
	policies := s.policyCache.ForTenant(p.Context.Tenant, p.Tenant, epoch)
	if len(policies) == 0 {
		return
	}
	switch action {
	case rbac.Rewrap, rbac.RewrapBatch: // a rewrap both decrypts and encrypts
		p.processPolicies = policyeval.NewSet(policies, p.Context, app, action, keys.Process)
		p.protectPolicies = policyeval.NewSet(policies, p.Context, app, action, keys.Protect)
	default:
		if rbac.ClassOf(action) == keys.Process {
			p.processPolicies = policyeval.NewSet(policies, p.Context, app, action, keys.Process)
		} else {
			p.protectPolicies = policyeval.NewSet(policies, p.Context, app, action, keys.Protect)
		}
	}
}

// CheckPolicies evaluates the policies of a plan for an algorithm and data size, and returns their warnings. It
// adds the names of violated policies to the audit record. If an enforced policy is violated, the error is
// fault.Forbidden.
func (s *Service) CheckPolicies(plan *Plan, class keys.Class, algorithm algs.Row, size int, record *audit.Record) (warnings []string, err error) {
	return s.CheckItemPolicies(nil, plan, class, algorithm, size, record)
}

// CheckItemPolicies is CheckPolicies for an item of a batch, whose items share memo. memo is nil for a single message.
func (s *Service) CheckItemPolicies(
	memo *policyeval.Memo, plan *Plan, class keys.Class, algorithm algs.Row, size int, record *audit.Record,
) (warnings []string, err error) {
	policies := plan.protectPolicies
	if class == keys.Process {
		policies = plan.processPolicies
	}

	if policies == nil {
		return nil, nil
	}
	return policies.Check(memo, algorithm, size, s.now, record)
}

package iam

import (
	"context"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// Settings returns the settings of the subject's tenant.
func (p *Manager) Settings(_ context.Context, c *usecase.Call) (*directory.Settings, error) {
	return usecase.Read(p.base, c, rbac.ReadSettings, "", func() (*directory.Settings, error) {
		return p.store.View().Tenant(c.Subject.Tenant).Record().EffectiveSettings(), nil
	})
}

// ChangeSettings replaces the settings of the subject's tenant. The revision must be that of the settings the change is based
// on. Without PasskeyRoles, which older programs do not know, those stay as they are. Where settings need approval, it returns the request
// for it, and nothing has changed yet.
func (p *Manager) ChangeSettings(ctx context.Context, c *usecase.Call, s directory.Settings, reason string) (*directory.Approval, error) {
	r := c.Begin(rbac.ChangeSettings)
	r.Resource = c.Tenant()
	about := usecase.Approvable{Action: directory.ActionChangeSettings, Tenant: c.Tenant(), Resource: c.Tenant(), Reason: reason}
	return p.base.ChangeWithApproval(ctx, c, &r, rbac.ChangeSettings, about, func(*directory.User) (command.Command, error) {
		if err := s.Validate(); err != nil {
			return nil, fault.New(fault.Malformed, "engine.settings", err.Error())
		}
		if err := checkRates(&s); err != nil {
			return nil, err
		}
		tenant := p.store.View().Tenant(c.Subject.Tenant)
		if err := checkApproverCount(tenant, &s); err != nil {
			return nil, err
		}
		if err := p.checkPasskeyRoles(c, tenant.Record().EffectiveSettings(), &s); err != nil {
			return nil, err
		}
		next := s
		next.Revision++
		return command.ChangeSettings{Tenant: c.Subject.Tenant, Settings: next}, nil
	})
}

// checkPasskeyRoles refuses to ask more people for a passkey unless whoever does it has shown one in their session.
// Nobody can know better that they work here: with the DNS name, and with a certificate that browsers trust.
func (p *Manager) checkPasskeyRoles(c *usecase.Call, now, next *directory.Settings) error {
	if next.PasskeyRoles == nil {
		next.PasskeyRoles = now.PasskeyRoles
	}
	if !slices.ContainsFunc(next.PasskeyRoles, func(r directory.Role) bool { return !slices.Contains(now.PasskeyRoles, r) }) {
		return nil
	}
	if err := p.requirePasskeySupport(); err != nil {
		return err
	}
	if p.sessionPasskey(c.Subject.Session) == "" {
		return fault.New(fault.Conflict, "engine.settings", "sign in with a passkey before you require one: that shows that they work here")
	}
	return nil
}

// checkRates refuses a burst without a rate: the bucket would never refill, although a rate of 0 means no limit.
func checkRates(s *directory.Settings) error {
	for _, r := range []struct {
		field string
		rate  directory.Rate
	}{{"address_rate", s.AddressRate}, {"subject_rate", s.SubjectRate}, {"context_rate", s.ContextRate}} {
		if r.rate.PerSecond == 0 && r.rate.Burst > 0 {
			return fault.BadField(r.field+".per_second", "must be 1 or more where there is a burst; without a limit both are 0")
		}
	}
	return nil
}

// checkApproverCount refuses settings under which an act could never be approved because the tenant has too few
// approvers, and settings that let one user avoid an approval.
func checkApproverCount(tenant usecase.TenantView, s *directory.Settings) error {
	maxValue := 0
	for _, rule := range s.Approvals {
		maxValue = max(maxValue, int(rule.Approvers))
	}
	if s.Approvers(directory.ActionChangeSettings) < maxValue {
		return fault.New(fault.Conflict, "engine.settings", "the act "+string(directory.ActionChangeSettings)+
			" must need as many approvers as any other: else one user takes the rules away and acts")
	}
	deciders := 0
	for _, u := range tenant.Users() {
		if u.Status == directory.Enabled && rbac.UserMay(u.Roles, rbac.DecideApproval) {
			deciders++
		}
	}
	for _, rule := range s.Approvals {
		if int(rule.Approvers) >= deciders {
			return fault.New(fault.Conflict, "engine.settings", "the act "+string(rule.Act)+
				" would need more approvers than the tenant has besides the one who wants it: add users who may approve first")
		}
	}
	return nil
}

package tenants

import (
	"context"
	"fmt"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// ApprovalDetails returns descriptions of an approval request's parameters, other than its operation and resource.
func ApprovalDetails(a *entity.Approval) []string {
	cmd, err := command.Decode(a.Command)
	if err != nil {
		return []string{"this node cannot decode the requested operation"}
	}
	var list []string
	if a.Forced() {
		list = append(list, "forced: proceeds even if there is evidence that it loses data")
	}
	if d, ok := cmd.(command.Delayed); ok {
		list = append(list, "waiting period: "+d.WaitingPeriod().String()+" after the final approval")
	}
	impact := command.ImpactOf(cmd)
	if impact.Adopted != nil {
		list = append(list, adoptionDetails(impact.Adopted)...)
	}
	if impact.Settings != nil {
		list = append(list, settingsDetails(impact.Settings)...)
	}
	return list
}

// settingsDetails describes new settings to their approver.
func settingsDetails(s *entity.Settings) []string {
	list := []string{
		fmt.Sprintf("rate limit per address: %d requests/s, burst %d", s.AddressRate.PerSecond, s.AddressRate.Burst),
		fmt.Sprintf("rate limit per subject: %d requests/s, burst %d", s.SubjectRate.PerSecond, s.SubjectRate.Burst),
		fmt.Sprintf("rate limit per context: %d requests/s, burst %d", s.ContextRate.PerSecond, s.ContextRate.Burst),
		"key destruction waiting period: " + (time.Duration(s.DestructionDelay()) * time.Millisecond).String(),
	}
	if b := s.Budget; b != nil {
		list = append(list, fmt.Sprintf("decryption budget: %d records and %d bytes per %d seconds", b.Records, b.Bytes, b.Seconds))
	} else {
		list = append(list, "no decryption budget")
	}
	if s.ResidentKeyLimit != 0 {
		list = append(list, fmt.Sprintf("resident key limit: %d versions", s.ResidentKeyLimit))
	}
	list = append(list, "operator audit scope: "+string(s.OperatorScope()))
	if s.ForbidTransitFormat {
		list = append(list, "transit format: forbidden")
	} else {
		list = append(list, "transit format: allowed")
	}
	for _, id := range s.AllowedProviders {
		list = append(list, "allowed provider: "+id)
	}
	for _, r := range s.Approvals {
		list = append(list, fmt.Sprintf("approvers required for %s: %d", r.Act, r.Approvers))
	}
	if len(s.Approvals) == 0 {
		list = append(list, "no operation requires approval")
	}
	for _, r := range s.PasskeyRoles {
		list = append(list, "role "+string(r)+" requires a passkey")
	}
	if len(s.PasskeyRoles) == 0 {
		list = append(list, "no role requires a passkey")
	}
	return list
}

// Approvals lists the approval requests of the subject's tenant, sorted by ID.
func (s *Service) Approvals(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[*entity.Approval], error) {
	return usecase.ListRecords(s.base, c, rbac.ListApprovals, func(_ usecase.View, tenant usecase.TenantView) usecase.List[*entity.Approval] {
		return usecase.ListOf(tenant.ApprovalsIn(part), func(a *entity.Approval) string { return a.ID })
	})
}

// ErrNoApproval is returned for an approval request that does not exist in the caller's tenant.
var ErrNoApproval = fault.New(fault.NotFound, "engine.approval", "approval request not found")

// DecideApproval approves or rejects an approval request. The last required approval also performs the requested
// operation, and the returned approval request then holds the operation's result.
func (s *Service) DecideApproval(ctx context.Context, c *usecase.Call, id string, approve bool, reason string) (*entity.Approval, error) {
	r := c.Begin(rbac.DecideApproval)
	r.Resource = id
	err := s.base.ChangeAs(ctx, c, &r, rbac.DecideApproval, func(user *entity.User) (command.Command, error) {
		if err := usecase.CheckReason(reason); err != nil {
			return nil, err
		}
		found := s.store.View().Tenant(c.Subject.Tenant).Approval(id)
		switch {
		case found == nil:
			return nil, ErrNoApproval
		case user == nil || found.Requester == user.ID:
			return nil, fault.New(fault.Forbidden, "engine.approval", "you cannot approve or reject your own "+
				"request; ask another administrator")
		}
		if approve && found.State == entity.ApprovalPending {
			if s.base.Revived(usecase.ApprovalValidity(found)) {
				return nil, usecase.ErrRequestRevived
			}
			if err := requireOtherApprover(s.store.View(), found, user); err != nil {
				return nil, err
			}
		}
		nameAffected(&r, s.store.View().Tenant(found.Tenant), found)
		if v := adoptedVersion(found); v != nil { // the tenant's audit log must show which key pair was approved
			k, _ := keys.ParseAdopted(v.Wrapped)
			r.Resource, r.KeyID = id+" "+usecase.AdoptionResource(v.KeyName, k.Store, k.URI), v.ID
			c.KeepName(r.Resource)
		}
		if r.Cause = string(found.Act); !approve {
			r.Cause += ", rejected" // audited because the approval request is deleted later
		} else if found.Forced() {
			r.Cause += ", " + usecase.CauseForced
		}
		return command.DecideApproval{Tenant: c.Subject.Tenant, ID: id, Decision: entity.Decision{
			// If this is the last required approval, the operation's waiting period is measured from At.
			User: user.ID, At: s.base.Clock().Latest().UnixMilli(), Approve: approve, Reason: reason,
		}}, nil
	})
	if err != nil {
		return nil, err
	}
	// If the operation deleted the tenant, the request no longer exists.
	return s.store.View().Tenant(c.Subject.Tenant).Approval(id), nil
}

// CancelApproval withdraws one of the subject's own requests.
func (s *Service) CancelApproval(ctx context.Context, c *usecase.Call, id string) (*entity.Approval, error) {
	r := c.Begin(rbac.CancelApproval)
	r.Resource = id
	var tenant string
	err := s.base.ChangeAs(ctx, c, &r, rbac.CancelApproval, func(user *entity.User) (command.Command, error) {
		view := s.store.View()
		for _, t := range view.Tenants() {
			if a := view.Tenant(t.ID).Approval(id); a != nil && user != nil && (a.Requester == user.ID || t.ID == user.Tenant) {
				tenant = t.ID
				c.Affect(tenant)
				if tenant == user.Tenant {
					nameAffected(&r, view.Tenant(tenant), a)
				}
				return command.CancelApproval{Tenant: t.ID, ID: id, User: user.ID, At: s.now().UnixMilli()}, nil
			}
		}
		return nil, ErrNoApproval
	})
	if err != nil {
		return nil, err
	}
	return s.store.View().Tenant(tenant).Approval(id), nil
}

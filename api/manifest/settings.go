package manifest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// maxDestroyWaitDays is the API's limit for the waiting period before a key version is destroyed.
const maxDestroyWaitDays = 366

func (s Settings) normalized() Settings {
	s.Approvals = sortedBy(s.Approvals, func(r wire.ApprovalRule) string { return r.Act })
	s.PasskeyRoles = sortedSet(s.PasskeyRoles)
	return s
}

// settingsApprovers returns the number of approvals that a change to the settings requires.
func (s *Settings) settingsApprovers() int {
	for _, r := range s.Approvals {
		if r.Act == string(entity.ActionChangeSettings) {
			return r.Approvers
		}
	}
	return 0
}

func (p *planner) planSettings(ctx context.Context, reason string) error {
	current, revision := settingsOf(p.state.settings), p.state.settings.Revision
	merged := merge(p.File, "settings", current, p.Settings)
	if len(diff(current, merged.normalized())) == 0 {
		return nil
	}
	before := len(p.problems)
	p.checkSettings(merged, current)
	if len(p.problems) == before {
		checkOmissions(p.File, "settings", p.Settings, current, merged.normalized())
	}
	err := p.checkPrerequisites(ctx, &merged, current)
	want := merged.normalized()
	if err != nil || len(diff(current, want)) == 0 {
		return err
	}
	if current.settingsApprovers() > 0 {
		return p.requestSettings(ctx, current, want, reason)
	}
	// A lower decryption budget must precede new grants. It cannot block the run, unlike the other settings.
	if restricts(grantBudget(current.DecryptBudget), grantBudget(want.DecryptBudget)) {
		first := current
		first.DecryptBudget = want.DecryptBudget
		p.add(p.settingsChange(current, first, revision, reason, phaseRevoke))
		current, revision = first, revision+1
	}
	if len(diff(current, want)) > 0 {
		p.add(p.settingsChange(current, want, revision, reason, phaseSettings))
	}
	return nil
}

// requestSettings plans a change that needs approval. The API describes a request only in prose, so the reason carries a
// digest of the settings and their revision, by which a later run recognizes the request.
func (p *planner) requestSettings(ctx context.Context, current, want Settings, reason string) error {
	revision := p.state.settings.Revision
	digest := sha256.Sum256([]byte(encode([]any{revision, want})))
	tag := fmt.Sprintf("[cryptoserve apply %x]", digest[:8])
	reason = strings.TrimSpace(reason + " " + tag)
	if err := entity.CheckText("reason", reason, entity.ReasonMax); err != nil {
		return fmt.Errorf("the reason must be one line of at most %d characters", entity.ReasonMax-len(tag)-1)
	}
	approvals, err := readAll(ctx, p.client.AllApprovals, func(a wire.Approval) string { return a.ID })
	if err != nil {
		return fmt.Errorf("list approval requests: %w", err)
	}
	change := p.settingsChange(current, want, revision, reason, phaseSettings)
	change.Notes = []string{fmt.Sprintf("takes effect after approval by %d other user(s)", current.settingsApprovers())}
	for _, id := range slices.Sorted(maps.Keys(approvals)) {
		switch a := approvals[id]; {
		case a.State != "pending" || a.Act != string(entity.ActionChangeSettings):
		case strings.HasSuffix(a.Reason, tag):
			change.Status, change.Approval, change.previews = Pending, id, nil
		default:
			change.Notes = append(change.Notes, "another settings change is pending as "+id+
				"; only the one that is approved first takes effect")
		}
	}
	p.add(change)
	return nil
}

func (p *planner) settingsChange(from, to Settings, revision uint32, reason string, when phase) Change {
	request := wire.ChangeSettingsRequest{Reason: reason, Settings: wire.Settings{
		AddressRate: to.AddressRate, SubjectRate: to.SubjectRate, ContextRate: to.ContextRate, Approvals: to.Approvals,
		DestroyWaitDays: to.DestroyWaitDays, Revision: revision,
	}}
	if to.DecryptBudget != (wire.Budget{}) {
		request.DecryptBudget = &to.DecryptBudget
	}
	// These fields keep their stored value if they are absent.
	if !slices.Equal(from.PasskeyRoles, to.PasskeyRoles) {
		request.PasskeyRoles = to.PasskeyRoles
	}
	if from.ResidentKeyLimit != to.ResidentKeyLimit {
		request.ResidentKeyLimit = to.ResidentKeyLimit
	}
	if from.OperatorAuditScope != to.OperatorAuditScope {
		request.OperatorAuditScope = to.OperatorAuditScope
	}
	if from.ForbidTransitFormat != to.ForbidTransitFormat {
		request.ForbidTransitFormat = &to.ForbidTransitFormat
	}
	return Change{
		Action: "update", Kind: "settings", Fields: diff(from, to), phase: when, needs: rbac.ChangeSettings,
		previews: []wire.ActRequest{{Act: string(entity.ActionChangeSettings)}},
		run: func(ctx context.Context, change *Change) error {
			result, err := p.client.ChangeSettings(client.WithBase(ctx, wire.Settings{DecryptBudget: &from.DecryptBudget}), request)
			if result.Approval != nil {
				change.Status, change.Approval = Pending, result.Approval.ID
			}
			return err
		},
	}
}

func (p *planner) checkSettings(want, current Settings) {
	for field, r := range map[string]wire.Rate{
		"address_rate": want.AddressRate, "subject_rate": want.SubjectRate, "context_rate": want.ContextRate,
	} {
		if (r.PerSecond == 0) != (r.Burst == 0) {
			p.reject("settings."+field, "per_second and burst must both be at least 1, or both 0 for no limit")
		}
	}
	if b := want.DecryptBudget; b != (wire.Budget{}) {
		p.check("settings.decrypt_budget.seconds", (&entity.Budget{Seconds: b.Seconds}).Validate())
	}
	p.checkRange("settings.destroy_wait_days", want.DestroyWaitDays, maxDestroyWaitDays)
	if limit := want.ResidentKeyLimit; limit != current.ResidentKeyLimit && (limit == 0 || limit > entity.MaxResidentKeyLimit) {
		p.reject("settings.resident_key_limit", "must be between 1 and %d", entity.MaxResidentKeyLimit)
	}
	if want.OperatorAuditScope != current.OperatorAuditScope {
		p.checkOneOf("settings.operator_audit_scope", want.OperatorAuditScope,
			string(entity.TenantScope), string(entity.ApplianceScope))
	}
	for i, role := range want.PasskeyRoles {
		if !entity.ValidRoles([]entity.Role{entity.Role(role)}) {
			p.reject(item("settings.passkey_roles", i), "unknown role %q; see 'cryptoserve role list'", role)
		}
	}
	p.checkApprovalRules(want)
}

// maySetSettings is false for a caller, such as a viewer, who can only preview a change to the settings.
func (p *planner) maySetSettings() bool {
	return slices.Contains(p.caller.Actions, string(rbac.ChangeSettings))
}

func (p *planner) checkApprovalRules(want Settings) {
	var acts []string
	for _, act := range entity.ApprovalActions {
		acts = append(acts, string(act))
	}
	for i, r := range want.Approvals {
		at := item("settings.approvals", i)
		p.checkOneOf(at+".act", r.Act, acts...)
		switch {
		case slices.ContainsFunc(want.Approvals[:i], func(o wire.ApprovalRule) bool { return o.Act == r.Act }):
			p.reject(at+".act", "is listed twice; remove the duplicate")
		case r.Approvers < 1 || r.Approvers > entity.MaxApprovers:
			p.reject(at+".approvers", "must be between 1 and %d", entity.MaxApprovers)
		case r.Approvers > want.settingsApprovers():
			p.reject(at+".approvers", "%s must require at least as many approvers, or this rule could be bypassed by "+
				"changing it", entity.ActionChangeSettings)
		}
	}
}

// checkPrerequisites rejects each setting that needs users, roles or passkeys that do not exist, as in a new cluster. If
// the setting is deferrable, it resets the setting and reports a manual change instead.
func (p *planner) checkPrerequisites(ctx context.Context, want *Settings, current Settings) error {
	if !p.maySetSettings() {
		return nil
	}
	before := *want
	postpone := func(name, path, remedy string) {
		if !p.mayDefer(name, path) {
			p.reject(path, "%s", remedy)
		}
		p.addManual(Change{Action: "update", Kind: "settings", Fields: diff(*want, before), phase: phaseSettings}, remedy)
		before = *want
	}
	if want.ResidentKeyLimit > max(current.ResidentKeyLimit, entity.DefaultResidentKeyLimit) &&
		!slices.Contains(p.caller.User.Roles, string(entity.Operator)) {
		want.ResidentKeyLimit = current.ResidentKeyLimit
		postpone(deferResidentKeys, "settings.resident_key_limit",
			"raising the limit also requires the operator role; log in as an owner who has it")
	}
	isNew := func(role string) bool { return !slices.Contains(current.PasskeyRoles, role) }
	if i := slices.IndexFunc(want.PasskeyRoles, isNew); i >= 0 && p.caller.Session.Passkey == "" {
		want.PasskeyRoles = current.PasskeyRoles
		postpone(deferPasskeys, item("settings.passkey_roles", i),
			"only a user who logged in with a passkey can require passkeys; add the roles in the console")
	}
	if len(want.Approvals) == 0 {
		return nil
	}
	approvers, err := p.countApprovers(ctx)
	i := slices.IndexFunc(want.Approvals, func(r wire.ApprovalRule) bool { return r.Approvers >= approvers })
	if err != nil || i < 0 {
		return err
	}
	path := item("settings.approvals", i) + ".approvers"
	remedy := fmt.Sprintf("requires %d users who may approve requests, including the requester, but the tenant has %d; "+
		"add users", want.settingsApprovers()+1, approvers)
	if current.settingsApprovers() >= max(approvers, 1) { // no other change to the settings could be approved either
		p.reject(path, "%s", remedy)
		return nil
	}
	want.Approvals = current.Approvals
	postpone(deferApprovals, path, remedy)
	return nil
}

func (p *planner) countApprovers(ctx context.Context) (approvers int, err error) {
	users, err := readAll(ctx, p.client.AllUsers, func(u wire.User) string { return u.ID })
	if err != nil {
		return 0, fmt.Errorf("list users: %w", err)
	}
	for _, u := range users {
		if u.Standing() == active && !u.Service && slices.ContainsFunc(u.Roles, func(role string) bool {
			return rbac.UserMay([]entity.Role{entity.Role(role)}, rbac.DecideApproval)
		}) {
			approvers++
		}
	}
	return approvers, nil
}

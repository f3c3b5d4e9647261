package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// Codes of the findings about dual control.
const (
	CodeDualControlOff  = "dual-control-off"
	CodeApproverRevoked = "approver-revoked"
)

// DualControlStatus reports who can complete a guarded operation alone.
type DualControlStatus struct {
	Mode        string // recorded, inferred or off
	Summary     string
	Approvers   []string
	ActingAlone []string
	// EmergencyRoutes describes how one person can come to act alone.
	EmergencyRoutes []string
	// NotCovered lists the key operations that one person can always complete.
	NotCovered []string
}

const hostRoute = "Anyone with a node's host, HSM and PIN can change its configuration, create an operator with " +
	"'cryptoserved recover-access' or rebuild the cluster from a backup."

// DualControlStatus evaluates the rule that guards operations, for every operator. It performs no authorization. It
// identifies a user by name if visible allows the user's tenant, and otherwise by ID.
func (s *Service) DualControlStatus(visible func(tenant string) bool) *DualControlStatus {
	p := nodes.DualControl(s.store.View(), s.now().UnixMilli())
	status := &DualControlStatus{
		Mode: "off", Approvers: userNames(p.Approvers(), visible), ActingAlone: userNames(p.ActingAlone(), visible),
		NotCovered: []string{"rotating a master key without --rotate-keys", "changing the custodians on a node's host"},
	}
	switch {
	case p.Recorded():
		status.Mode = "recorded"
		status.EmergencyRoutes = []string{
			"One operator can disable approvers. One day later, the last approver can act alone and add another.",
			"If no approver is left, an operator from 'cryptoserved recover-access' can do so instead.",
		}
	case p.Enabled():
		status.Mode = "inferred"
		status.EmergencyRoutes = []string{
			"An operator who disables the other operators, or resets their passwords, can act alone one day later.",
			"A tenant's first user can invite a second operator account, request with it and approve the request. " +
				"Recording approvers prevents this.",
		}
	}
	status.EmergencyRoutes = append(status.EmergencyRoutes, hostRoute)
	status.Summary = "in force: no operator can act alone"
	if n := len(status.ActingAlone); n > 0 {
		status.Summary = "not in force: " + countOperators(n) + " can act alone"
	} else if waiting := userNames(p.WithInitialPassword(), visible); len(waiting) > 0 {
		status.Summary = "not assured until these operators choose their own password with 'cryptoserve passwd': " +
			strings.Join(waiting, ", ")
	} else if status.Mode == "inferred" {
		status.Summary += ", except a tenant's first user through a second account"
	}
	if p.Recorded() && len(status.Approvers) < 2 && len(status.ActingAlone) == 0 {
		status.Summary += ", but fewer than two approvers are left"
	}
	return status
}

func countOperators(n int) string {
	if n == 1 {
		return "1 operator"
	}
	return fmt.Sprintf("%d operators", n)
}

func userNames(list []*entity.User, visible func(tenant string) bool) []string {
	names := make([]string, 0, len(list))
	for _, u := range list {
		if visible(u.Tenant) {
			names = append(names, u.Name)
		} else {
			names = append(names, u.ID)
		}
	}
	slices.Sort(names)
	return names
}

// dualControlNotices reports a revoked approver, and operators who can act alone although there are several.
func dualControlNotices(view usecase.View, now int64, visible func(tenant string) bool) (list []nodes.Notice) {
	p := nodes.DualControl(view, now)
	if p.Recorded() && p.Cluster.Approvers.RecentlyRevoked(now) {
		list = append(list, revokedNotice(view, p.Cluster.Approvers, visible))
	}
	people := slices.DeleteFunc(slices.Clone(p.Operators), func(u *entity.User) bool { return !u.MayApprove() })
	if alone := p.ActingAlone(); len(people) >= 2 && len(alone) > 0 {
		list = append(list, nodes.Notice{
			Code: CodeDualControlOff, Names: userNames(alone, visible),
			Detail: "Dual control is not in force: " + countOperators(len(alone)) + " can approve joins, restore " +
				"backups and change cluster settings alone.",
			NextStep: "As an operator who is also an owner, run 'cryptoserve cluster dual-control enable USER USER', " +
				"or accept this with 'cryptoserve cluster accept-finding dual-control-off'.",
		})
	}
	return list
}

func revokedNotice(view usecase.View, a *entity.Approvers, visible func(tenant string) bool) nodes.Notice {
	notice := nodes.Notice{
		Code: CodeApproverRevoked, Detail: "An approver was revoked without a second approver's consent.",
		NextStep: "Verify that this was intended; 'cryptoserve cluster status' names the user. Add a replacement " +
			"with 'cryptoserve cluster dual-control add USER'. The last approver can do so alone after one day.",
	}
	if a.RevokedAt != 0 {
		notice.Detail += " The one-day waiting period began at " +
			time.UnixMilli(a.RevokedAt).UTC().Format(time.RFC3339) + "."
	}
	for _, id := range a.Revoked {
		if u := view.User(id); u != nil && visible(u.Tenant) {
			id = u.Name
		}
		notice.Names = append(notice.Names, id)
	}
	return notice
}

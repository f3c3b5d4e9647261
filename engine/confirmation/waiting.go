package confirmation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Values of Waiting.Kind.
const (
	WaitingApproval = "approval"
	WaitingJoin     = "join"
)

// Waiting is an approval or join request that awaits the subject's decision.
type Waiting struct {
	Kind, ID string
	What     string    // the operation and resource, or the node name
	Due      time.Time // when the request expires
}

// Waiting returns the requests that await the subject's decision, sorted by expiry.
func (s *Service) Waiting(ctx context.Context, c *usecase.Call) ([]Waiting, error) {
	r := c.Begin(rbac.ReadOverview)
	err := s.base.AuthorizeKeyless(ctx, c, rbac.ReadOverview)
	var list []Waiting
	if err == nil {
		list = pendingDecisions(c.Subject, s.store.View(), s.now().UnixMilli())
	}
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return list, nil
}

func pendingDecisions(s *rbac.Subject, view usecase.View, now int64) (list []Waiting) {
	tenant := view.Tenant(s.Tenant)
	user := tenant.User(s.ID)
	if user == nil || user.Service { // applications and service users cannot approve requests
		return nil
	}
	if rbac.UserMay(user.Roles, rbac.DecideApproval) {
		for a := range tenant.ApprovalsIn(entity.Span{}) {
			decided := slices.ContainsFunc(a.Decisions, func(d entity.Decision) bool { return d.User == user.ID })
			if a.State == entity.ApprovalPending && a.ExpiresAt > now && a.Requester != user.ID && !decided {
				list = append(list, Waiting{WaitingApproval, a.ID, string(a.Act) + " " + a.Resource, time.UnixMilli(a.ExpiresAt)})
			}
		}
	}
	if rbac.UserMay(user.Roles, rbac.DecideJoin) {
		for _, j := range view.Joins() {
			if j.State == entity.JoinWaiting && j.ExpiresAt > now {
				list = append(list, Waiting{WaitingJoin, j.ID, j.Name, time.UnixMilli(j.ExpiresAt)})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Waiting) int { return cmp.Compare(a.Due.UnixMilli(), b.Due.UnixMilli()) })
	return list
}

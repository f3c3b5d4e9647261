package nodes

import (
	"context"

	"cryptoserve/engine/record/entity"
)

// The methods in this file supply package impact, which previews destructive operations, with the inputs that are not
// in the replicated state. They perform no authorization, because the engine has already authorized the caller.

// NodeStates returns the current status of each active node, or nil if it is unavailable.
func (s *Service) NodeStates(ctx context.Context) []entity.NodeStatus {
	if s.Raft == nil {
		return nil
	}
	return s.Raft.Nodes(ctx)
}

// NeedsSecondApprover reports whether u needs a second approver for operations that expose or destroy the data of all
// tenants.
func (s *Service) NeedsSecondApprover(u *entity.User) bool {
	return !DualControl(s.store.View(), s.now().UnixMilli()).Satisfied(nil, u)
}

// DualControlWithout describes how disabling u affects dual control, or returns "" if it does not.
func (s *Service) DualControlWithout(u *entity.User) string {
	return DescribeOffboarding(s.store.View(), u, s.now().UnixMilli())
}

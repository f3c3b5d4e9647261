package fleet

import (
	"context"

	"cryptoserve/engine/record/entity"
)

// The methods in this file supply package impact, which previews destructive operations, with the inputs that are not
// in the replicated state. They perform no authorization, because the engine has already authorized the caller.

// NodeID returns the ID of this node.
func (f *Fleet) NodeID() string { return f.config.NodeID }

// NodeStates returns the current status of each active node, or nil if it is unavailable.
func (f *Fleet) NodeStates(ctx context.Context) []entity.NodeStatus {
	if f.config.Nodes == nil {
		return nil
	}
	return f.config.Nodes.Nodes(ctx)
}

// NeedsSecondApprover reports whether u needs a second approver for operations that expose or destroy the data of all
// tenants.
func (f *Fleet) NeedsSecondApprover(u *entity.User) bool {
	return !dualControl(f.replica.View(), f.now().UnixMilli()).Satisfied(nil, u)
}

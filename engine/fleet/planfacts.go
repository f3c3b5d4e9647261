package fleet

import (
	"context"

	"cryptoserve/engine/record/directory"
)

// What the plans of acts are counted from, beside the records (package impact). None of it checks rights: the engine
// has.

// NodeID is the id of this node.
func (f *Fleet) NodeID() string { return f.config.NodeID }

// NodeStates is how each active node is now; none when nobody knows.
func (f *Fleet) NodeStates(ctx context.Context) []directory.NodeStatus {
	if f.config.Nodes == nil {
		return nil
	}
	return f.config.Nodes.Nodes(ctx)
}

// NeedsSecondApprover reports whether what opens or ends the data of all tenants takes another operator beside this
// one.
func (f *Fleet) NeedsSecondApprover(u *directory.User) bool {
	return !dualControl(f.replica.View(), f.now().UnixMilli()).Satisfied(nil, u)
}

package cluster

import (
	"context"

	"cryptoserve/engine/record/entity"
)

// AnyOtherVoter asks the other voters for their status, and reports whether one of them is accepted. It returns at the
// first such response, and after a second at most. Every status is taken after the call began.
func (n *Node) AnyOtherVoter(ctx context.Context, accept func(entity.NodeStatus) bool) bool {
	var voters []string
	for _, id := range n.activeIDs() {
		if id != n.cfg.NodeID && n.isVoter(id) {
			voters = append(voters, id)
		}
	}

	statuses := make(chan entity.NodeStatus, len(voters))
	for _, id := range voters {
		go func() {
			ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
			defer cancel()
			statuses <- n.statusOf(ctx, id)
		}()
	}

	for range voters {
		if status := <-statuses; status.Reachable && accept(status) {
			return true
		}
	}
	return false
}

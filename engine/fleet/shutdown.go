package fleet

import (
	"context"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// shutdownVersion is the first cluster protocol version whose nodes support the shutdown RPC. A shutdown changes no
// replicated state, so the version does not have to be finalized.
const shutdownVersion = 4

// StoppedNode is the result of a cluster shutdown for one node.
type StoppedNode struct {
	ID, Name string
	// Reason is why the node did not acknowledge the shutdown; empty if it is stopping.
	Reason string
}

// ShutdownCluster stops every reachable node. The cluster resumes without operator action once a majority of the nodes
// is restarted. ShutdownCluster returns when the nodes have acknowledged the shutdown. They then drain their requests
// and exit.
func (f *Fleet) ShutdownCluster(ctx context.Context, c *usecase.Call) ([]StoppedNode, error) {
	r := c.Begin(rbac.ShutdownCluster)
	user, err := f.base.AuthorizeUser(c, rbac.ShutdownCluster)
	if err == nil {
		err = f.checkShutdown(ctx)
	}
	if err != nil {
		return nil, f.base.Finish(c, &r, err)
	}
	var nodes []StoppedNode
	ids := []string{f.config.NodeID} // a node without a cluster port may have no member record
	view := f.replica.View()
	for _, m := range view.Members() {
		if m.Status == entity.MemberActive && m.ID != f.config.NodeID {
			ids = append(ids, m.ID)
		}
	}
	err = f.base.AuditOnPeers(c, &r, rbac.ShutdownCluster, func() error {
		for i, err := range f.config.Shutdown(ctx, ids, user.ID) {
			nodes = append(nodes, StoppedNode{ID: ids[i], Name: memberName(view.Member(ids[i]), ids[i])})
			if err != nil {
				nodes[i].Reason = err.Error()
			} else {
				f.nodeChanged(c, ids[i], "running", "yes", "no")
			}
		}
		return nil
	})
	return nodes, err
}

// checkShutdown returns an error if a reachable node is too old to support cluster shutdown, because that node would
// keep running.
func (f *Fleet) checkShutdown(ctx context.Context) error {
	if f.config.Shutdown == nil {
		return errClusterUnavailable
	}
	var old []string
	for _, n := range f.NodeStates(ctx) {
		if n.Reachable && n.CommandVersion < shutdownVersion {
			old = append(old, memberName(f.replica.View().Member(n.ID), n.ID))
		}
	}
	if len(old) > 0 {
		return fault.New(fault.Conflict, "engine.cluster",
			"some nodes run a version that does not support cluster shutdown; upgrade or stop "+strings.Join(old, ", ")+" first")
	}
	return nil
}

package membership

import (
	"context"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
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
func (s *Service) ShutdownCluster(ctx context.Context, c *usecase.Call) ([]StoppedNode, error) {
	r := c.Begin(rbac.ShutdownCluster)
	user, err := s.base.AuthorizeUser(c, rbac.ShutdownCluster)
	if err == nil {
		err = s.checkShutdown(ctx)
	}
	if err != nil {
		return nil, s.base.Finish(c, &r, err)
	}
	var members []StoppedNode
	ids := []string{s.nodes.ID} // a node without a cluster port may have no member record
	view := s.store.View()
	for _, m := range view.Members() {
		if m.Status == entity.MemberActive && m.ID != s.nodes.ID {
			ids = append(ids, m.ID)
		}
	}
	err = s.base.AuditOnPeers(c, &r, rbac.ShutdownCluster, func() error {
		for i, err := range s.config.Shutdown(ctx, ids, user.ID) {
			members = append(members, StoppedNode{ID: ids[i], Name: s.nodes.Name(ids[i])})
			if err != nil {
				members[i].Reason = err.Error()
			} else {
				s.nodeChanged(c, ids[i], "running", "yes", "no")
			}
		}
		return nil
	})
	return members, err
}

// checkShutdown returns an error if a reachable node is too old to support cluster shutdown, because that node would
// keep running.
func (s *Service) checkShutdown(ctx context.Context) error {
	if s.config.Shutdown == nil {
		return nodes.ErrClusterUnavailable
	}
	var old []string
	for _, n := range s.nodes.NodeStates(ctx) {
		if n.Reachable && n.CommandVersion < shutdownVersion {
			old = append(old, nodes.MemberName(s.store.View().Member(n.ID), n.ID))
		}
	}
	if len(old) > 0 {
		return fault.New(fault.Conflict, "engine.cluster",
			"some nodes run a version that does not support cluster shutdown; upgrade or stop "+strings.Join(old, ", ")+" first")
	}
	return nil
}

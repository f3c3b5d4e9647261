package membership

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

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
	if err == nil && s.config.Shutdown == nil {
		err = nodes.ErrClusterUnavailable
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

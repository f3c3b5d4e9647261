package fleet

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// SealedNode is the result of sealing one node.
type SealedNode struct {
	ID, Name string
	// Reason is why the node could not be sealed. It is empty on success.
	Reason string
}

// Seal makes the node with the given ID log out of its HSM and zeroize all keys in memory. An empty ID selects this
// node. If the "all" argument is true, every active node is sealed. A sealed node accepts no logins and must be
// unsealed on its host. Sealing is an emergency measure, so it needs no second approver.
func (f *Fleet) Seal(ctx context.Context, c *usecase.Call, id string, all bool) ([]SealedNode, error) {
	r := c.Begin(rbac.SealNode)
	if r.Resource = id; all {
		r.Resource = "all"
	}
	var nodes []SealedNode
	user, err := f.base.AuthorizeUser(c, rbac.SealNode)
	if err == nil {
		nodes, err = f.nodesToSeal(id, all)
	}
	if err != nil {
		return nil, f.base.Finish(c, &r, err)
	}
	err = f.base.AuditOnPeers(c, &r, rbac.SealNode, func() error {
		ids := make([]string, len(nodes))
		for i := range nodes {
			ids[i] = nodes[i].ID
		}
		for i, err := range f.config.Seal(ctx, ids, user.ID) {
			if err != nil {
				nodes[i].Reason = err.Error()
			} else {
				f.nodeChanged(c, ids[i], "sealed", "no", "yes")
			}
		}
		return nil
	})
	return nodes, err
}

func (f *Fleet) nodesToSeal(id string, all bool) ([]SealedNode, error) {
	if f.config.Seal == nil {
		return nil, errClusterUnavailable
	}
	if all && id != "" {
		return nil, fault.BadField("node", "must be omitted when sealing all nodes")
	}
	var nodes []SealedNode
	for _, m := range f.replica.View().Members() {
		if m.Status == entity.MemberActive && (all || m.ID == id || id == "" && m.ID == f.config.NodeID) {
			nodes = append(nodes, SealedNode{ID: m.ID, Name: m.Name})
		}
	}
	if len(nodes) == 0 && (id == "" || id == f.config.NodeID) { // a standalone node may have no member record
		nodes = append(nodes, SealedNode{ID: f.config.NodeID})
	}
	if len(nodes) == 0 {
		return nil, errNoMember
	}
	return nodes, nil
}

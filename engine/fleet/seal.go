package fleet

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// SealedNode says what came of sealing a node.
type SealedNode struct {
	ID, Name string
	// Reason says why the node is not sealed; empty when it is.
	Reason string
}

// Seal has a node log out of its token and forget every key: this one when id is empty, or all at once. Nobody can sign in to a node that
// is sealed; it is unsealed on its machine. This takes no approval: it is for the moment in which nobody is sure of anything.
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
	r.Administrative = true
	err = f.base.AuditBeforeAndAfter(c, &r, func() error {
		ids := make([]string, len(nodes))
		for i := range nodes {
			ids[i] = nodes[i].ID
		}
		for i, err := range f.config.Seal(ctx, ids, user.ID) {
			if err != nil {
				nodes[i].Reason = err.Error()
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
		return nil, fault.BadField("node", "must be absent when all nodes are sealed")
	}
	var nodes []SealedNode
	for _, m := range f.replica.View().Members() {
		if m.Status == directory.MemberActive && (all || m.ID == id || id == "" && m.ID == f.config.NodeID) {
			nodes = append(nodes, SealedNode{ID: m.ID, Name: m.Name})
		}
	}
	if len(nodes) == 0 && (id == "" || id == f.config.NodeID) { // a node that nobody can join has no record of itself
		nodes = append(nodes, SealedNode{ID: f.config.NodeID})
	}
	if len(nodes) == 0 {
		return nil, errNoMember
	}
	return nodes, nil
}

package fleet

import (
	"context"
	"strings"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

const opUpgrade = "engine.upgrade"

// NodeUpgrade is a node that restarts into the program that is installed on its machine.
type NodeUpgrade struct {
	ID       string
	From, To string // versions of the program; equal when there is nothing to do
}

// UpgradeNode has a node, this one when id is empty, restart into the program that is installed on its machine, which may be an older
// one. The node refuses when no node may fail, unless interrupt is set.
func (f *Fleet) UpgradeNode(ctx context.Context, c *usecase.Call, id string, interrupt bool) (*NodeUpgrade, error) {
	r := c.Begin(rights.UpgradeNode)
	if r.Resource = id; id == "" {
		r.Resource = f.config.NodeID
	}
	user, err := f.base.AuthorizeUser(c, rights.UpgradeNode)
	if err == nil {
		err = f.checkUpgrade(r.Resource)
	}
	if err != nil {
		return nil, f.base.Finish(c, &r, err)
	}
	r.Administrative = true
	done := &NodeUpgrade{ID: r.Resource}
	err = f.base.RecordAround(c, &r, func() (err error) {
		done.From, done.To, err = f.config.Upgrade(ctx, done.ID, user.ID, interrupt)
		return err
	})
	if err != nil {
		return nil, err
	}
	return done, nil
}

func (f *Fleet) checkUpgrade(id string) error {
	if f.config.Upgrade == nil {
		return errClusterUnavailable
	}
	if m := f.replica.View().Member(id); id != f.config.NodeID && (m == nil || m.Status != directory.MemberActive) {
		return errNoMember
	}
	return nil
}

// MayRestart reports whether the rest of the cluster goes on without this node, which already says that it is not healthy. So of two
// nodes that ask at the same time at least one sees the other, and no majority is lost.
func (f *Fleet) MayRestart(ctx context.Context) error {
	s, err := f.clusterStatus(ctx)
	if err != nil {
		return err
	}
	if s.Quorum.Spare() >= 0 {
		return nil
	}
	if s.Quorum.Voters < 3 {
		return fault.New(fault.Conflict, opUpgrade, "no other node can take over while this one restarts: choose a time, and accept the "+
			"interruption of a few seconds with --interrupt")
	}
	var unhealthy []string
	for i := range s.Members {
		m := &s.Members[i]
		name := memberName(m.Record, m.Record.ID)
		switch n := m.Now; {
		case n == nil || !n.Voter || m.Record.ID == f.config.NodeID:
		case !n.Reachable:
			unhealthy = append(unhealthy, name+" does not answer")
		case !n.Healthy:
			unhealthy = append(unhealthy, name+" is not well: "+n.Reason)
		}
	}
	return fault.New(fault.Unavailable, opUpgrade, "no node may be missing now, so this one does not restart: "+strings.Join(unhealthy, "; "))
}

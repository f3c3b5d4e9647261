package fleet

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// AnnounceMember records this node's own member record at its start: the first node of a cluster becomes its first member, any
// other updates its record. It proposes nothing if the record is current. fault.Forbidden means that the node is no member: it
// was removed, or has never joined.
func (f *Fleet) AnnounceMember(ctx context.Context, c *usecase.Call, self directory.Member) error {
	view := f.replica.View()
	before := view.Member(self.ID)
	switch {
	case before == nil && len(view.Members()) > 0, before != nil && before.Status != directory.MemberActive:
		return fault.New(fault.Forbidden, "engine.AnnounceMember", "this node is no member of the cluster: it was removed, or never joined")
	case before != nil && before.Address == self.Address && before.API == self.API &&
		before.CommandVersion == self.CommandVersion && before.Program == self.Program:
		return nil
	}
	r := c.Begin(rbac.UpdateMember)
	r.Resource = self.ID
	return f.base.Change(ctx, c, &r, rbac.UpdateMember, func() (command.Command, error) {
		if before == nil {
			self.Status, self.JoinedAt = directory.MemberActive, f.now().UnixMilli()
			return command.AddMember{Member: self}, nil
		}
		return command.UpdateMember{
			ID: self.ID, Address: self.Address, API: self.API, CommandVersion: self.CommandVersion, Program: self.Program,
		}, nil
	})
}

// registerStandalone creates the member record of a node without a cluster port. Such a node has none until an
// operation counts members: master key rotation and finalizing a protocol version.
func (f *Fleet) registerStandalone(ctx context.Context) error {
	if f.config.Standalone == nil || len(f.replica.View().Members()) > 0 {
		return nil
	}
	err := f.AnnounceMember(ctx, f.base.PeriodicCall(""), f.config.Standalone())
	if f.replica.View().Member(f.config.NodeID) != nil { // possibly by a concurrent call
		return nil
	}
	return err
}

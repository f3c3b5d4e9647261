package membership

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// ReachMinimumVersion takes a cluster that an old release left behind to command.MinimumVersion. It records the version
// that this node supports, and finalizes if every primary member supports the minimum. Otherwise it returns nil too, and
// the caller must repeat the call. self is this node's member record. The node must have applied all committed entries.
//
// The step goes through the Raft log, because the nodes' logs can have different, uncommitted tails. It is safe on several
// nodes at once, and after a crash at any point.
func (s *Service) ReachMinimumVersion(ctx context.Context, self entity.Member) error {
	ctx = usecase.Upgrading(ctx)

	if recorded := s.store.View().Member(self.ID); recorded != nil {
		self.Name = recorded.Name // an old version rejects a new name
	}
	if err := s.nodes.AnnounceMember(ctx, s.base.PeriodicCall(""), self); err != nil {
		return err
	}

	view := s.store.View()
	finalized := view.Cluster().ProtocolVersion() >= command.MinimumVersion
	if finalized || len(outdatedMembers(view, command.MinimumVersion)) > 0 {
		return nil
	}

	c := s.base.PeriodicCall("")
	r := c.Begin(rbac.FinalizeVersion)
	r.Resource = fmt.Sprint(command.MinimumVersion)
	return s.base.ChangeAll(ctx, c, &r, rbac.FinalizeVersion, func(*entity.User) ([]command.Command, error) {
		return s.finalization(view), nil
	})
}

// countsLegacyUsesSince is the cluster protocol version from which the uses of imported keys are counted.
const countsLegacyUsesSince = 3

// finalization returns the commands that finalize the minimum version.
//
// An imported key must not be destroyed until its uses have been counted for a whole waiting period, so the state needs
// the time at which counting began (entity.Cluster.LegacyUsesSince). FinalizeVersion has no time. Unless a user proposes
// it, its frozen rule takes that of the newest invitation without a creator. One that has no code supplies the time.
func (s *Service) finalization(view usecase.View) []command.Command {
	finalize := command.FinalizeVersion{Version: command.MinimumVersion}

	tenants := view.Tenants()
	importer := slices.IndexFunc(tenants, func(t *entity.Tenant) bool { return len(view.Tenant(t.ID).LegacyMasters()) > 0 })
	if importer < 0 || view.Cluster().ProtocolVersion() >= countsLegacyUsesSince {
		return []command.Command{finalize}
	}

	now := s.base.Clock().Latest()
	timestamp := entity.Invitation{
		ID: "invitation_" + usecase.RandomID(), Tenant: tenants[importer].ID, Roles: []entity.Role{entity.Viewer},
		CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(time.Minute).UnixMilli(),
	}
	rand.Read(timestamp.Hash[:])

	return []command.Command{
		command.CreateInvitation{Invitation: timestamp},
		finalize,
		command.DropInvitation{Tenant: timestamp.Tenant, ID: timestamp.ID},
	}
}

// MinimumVersionProblem explains why the cluster is below command.MinimumVersion. A node in that state cannot
// authenticate anyone, so the text is public. It reveals only the names of members.
func (s *Service) MinimumVersionProblem() *nodes.Problem {
	view := s.store.View()
	problem := &nodes.Problem{
		Code: fault.StaleReplica.Code(),
		Detail: fmt.Sprintf("The node serves no requests until the cluster moves from protocol version %d to %d.",
			view.Cluster().ProtocolVersion(), command.MinimumVersion),
		NextStep: "Wait for the nodes to finalize it. If this persists, see the node's log for the cause.",
	}

	if outdated := outdatedMembers(view, command.MinimumVersion); len(outdated) > 0 {
		problem.Detail += " It waits for these members: " + strings.Join(outdated, ", ") + "."
		problem.NextStep = "Install this release on those members and start them. If one is permanently lost, either go " +
			"back to release 1.6.0 and run 'cryptoserve cluster remove NODE', or stop all nodes and run " +
			"'cryptoserved cluster force-new --config FILE --credential FILE' on one. See operate/upgrades.md."
	}
	return problem
}

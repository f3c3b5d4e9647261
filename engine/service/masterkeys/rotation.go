package masterkeys

import (
	"context"
	"fmt"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// RotationSpec holds the options of a master key rotation.
type RotationSpec struct {
	// Tenant is the name or ID of the tenant that gets a new master key of its own. If it is empty, the cluster's
	// master key is rotated.
	Tenant string
	// RotateKeys also creates a new version of every context key and named key after the rotation. If Tenant is set,
	// only that tenant's keys are rotated.
	RotateKeys bool
	// Generation is the number of the new master key generation. Zero selects the next number that no cluster has used.
	// If an operator has already provisioned keys with this number in the HSM, the rotation uses them. Such keys are
	// recognized by their lack of a cluster ID tag.
	Generation uint32
}

// maxSkipped limits how many master key generation numbers one rotation may skip, so that the numbers cannot be used up.
const maxSkipped = 1000

// RotateMasterKey starts a master key rotation. This node's HSM generates the new keys, and ReconcileMasterKeys
// activates them once every node has them. If this node can already tell that the rotation would fail, RotateMasterKey
// returns an error without starting it.
func (s *Service) RotateMasterKey(ctx context.Context, c *usecase.Call, in RotationSpec) (*MasterKeys, error) {
	r := c.Begin(rbac.RotateMasterKey)
	var stopping, lookups []string
	err := s.base.ChangeAs(ctx, c, &r, rbac.RotateMasterKey, func(*entity.User) (command.Command, error) {
		view := s.store.View()
		if s.hsm == nil {
			return nil, nodes.ErrClusterUnavailable
		}
		if err := s.backups.CheckNoUnseenWrites(); err != nil {
			return nil, err
		}
		begin := command.BeginMasterKey{Maker: s.nodes.ID, RotateKeys: in.RotateKeys, At: s.now().UnixMilli()}
		if in.Tenant != "" {
			found := usecase.FindTenant(view, in.Tenant)
			if found == nil {
				return nil, usecase.ErrNoTenant
			}
			begin.Tenant = found.ID
		}
		var err error
		if begin.Generation, err = s.planRotation(ctx, view, in.Generation); err != nil {
			return nil, err
		}
		r.Resource = masterResource(begin.Generation, begin.Tenant)
		c.Affect(begin.Tenant)

		if in.RotateKeys {
			stopping = s.base.StoppingVersions(c, begin.Tenant)
			lookups = s.base.LookupVersions(c, begin.Tenant, s.keyring.UnflushedUsage)
		}
		return begin, s.nodes.RegisterStandalone(ctx)
	})
	if err != nil {
		return nil, err
	}
	out := s.masterKeys(ctx)
	out.Certified = s.base.CertifiedVersions(c, in.Tenant)
	out.Stopping = stopping
	out.Warnings = lookupWarnings(lookups)
	return out, nil
}

// maxNamedLookups limits how many key versions lookupWarnings names.
const maxNamedLookups = 100

// lookupWarnings returns the warning for a rotation of the named key versions, which serve lookups, or nil.
func lookupWarnings(names []string) []string {
	if len(names) == 0 {
		return nil
	}

	listed := strings.Join(names[:min(len(names), maxNamedLookups)], ", ")
	if more := len(names) - maxNamedLookups; more > 0 {
		listed += fmt.Sprintf(" and %d more", more)
	}
	return []string{listed + " may serve lookups: " + entity.LookupWarning}
}

// planRotation returns the number of the new master key generation, or an error if this node cannot complete the
// rotation.
func (s *Service) planRotation(ctx context.Context, view usecase.View, selected uint32) (uint32, error) {
	if m := pendingRotation(view); m != nil {
		return m.Generation, nil // the state machine decides whether the rotation may restart
	}
	if view.Custodians() != nil && s.escrow() == nil {
		if err := s.hsm.CanWrapMasterKey(); err != nil {
			detail := "the new master key cannot be wrapped for the custodians: " + nodes.ErrorDetail(err)
			return 0, fault.Wrap(fault.Conflict, opMaster, detail, err)
		}
	}
	generation, err := s.chooseGeneration(ctx, view, selected)
	if err != nil {
		return 0, err
	}
	if view.Custodians() != nil && s.escrow() != nil {
		if err := s.canEscrowForCustodians(ctx, generation); err != nil {
			return 0, err
		}
	}
	err = s.hsm.CanGenerateMasterKey(ctx, generation)
	if fault.Of(err) == fault.Unavailable && ctx.Err() == nil { // a retry does not help until an operator creates the key
		err = fault.Wrap(fault.Conflict, opMaster, nodes.ErrorDetail(err), err)
	}
	return generation, err
}

// chooseGeneration picks the number of the new master key generation. To ensure that the new key is fresh, it skips
// numbers for which any cluster has already created keys in an HSM.
//
// Keys without a cluster ID tag are assumed to have been provisioned with a vendor utility, and are used for the new
// generation. In a cluster that was restored from a backup, such keys may belong to the original cluster, so they are
// used only if the operator selected their number.
func (s *Service) chooseGeneration(ctx context.Context, view usecase.View, selected uint32) (uint32, error) {
	next := uint32(2)
	if list := view.MasterKeys(); len(list) > 0 {
		next = list[len(list)-1].Generation + 1
	}
	if selected != 0 && (selected < next || selected > next+maxSkipped) {
		return 0, fault.BadField("generation", fmt.Sprintf("must be between %d and %d", next, next+maxSkipped))
	}
	conflict := func(format string, args ...any) (uint32, error) {
		return 0, fault.New(fault.Conflict, opMaster, fmt.Sprintf(format, args...))
	}
	remoteTargets := s.peerGenerations(ctx)
	var untagged uint32 // first number with keys of unknown origin
	for generation := max(next, selected); generation <= next+maxSkipped; generation++ {
		creator, err := s.hsm.MasterKeyCreator(ctx, generation)
		if creator == keys.NoObjects && remoteTargets[generation] {
			creator = keys.OtherCluster // a peer's HSM already uses this number
		}
		adopts := selected != 0 || !s.hsm.InheritedKeys()
		switch {
		case err != nil:
			return 0, err
		case creator == keys.NoObjects && untagged != 0:
			return conflict("the HSM already has master key generation %d, which may belong to the cluster that "+
				"this one was restored from. To create a new key, add --generation %d. If you provisioned the "+
				"existing key for this cluster, add --generation %[1]d", untagged, generation)
		case creator == keys.NoObjects, creator == keys.UnknownCreator && adopts:
			return generation, nil
		case selected != 0:
			return conflict("a cluster has already created generation %d in a node's HSM; choose another number "+
				"or omit --generation", selected)
		case creator == keys.UnknownCreator && untagged == 0:
			untagged = generation
		}
	}
	return conflict("the HSM has no free generation number between %d and %d", next, next+maxSkipped)
}

// peerGenerations returns the master key generations in the HSMs of the other reachable nodes. They can differ from
// this node's after a lost cluster is rebuilt from a backup. Generations that were created after that backup then exist
// only in the first node's HSM.
func (s *Service) peerGenerations(ctx context.Context) map[uint32]bool {
	found := map[uint32]bool{}
	if s.nodes.Info == nil {
		return found
	}
	for _, n := range s.nodes.Info(ctx) {
		for _, generation := range n.Generations {
			found[generation] = found[generation] || n.ID != s.nodes.ID
		}
	}
	return found
}

// CancelRotation cancels the master key rotation in progress. Nothing is encrypted under the new generation yet, so the
// nodes delete its keys from their HSMs, provided that this cluster created them.
func (s *Service) CancelRotation(ctx context.Context, c *usecase.Call) (*MasterKeys, error) {
	r := c.Begin(rbac.CancelRotation)
	err := s.base.ChangeAs(ctx, c, &r, rbac.CancelRotation, func(*entity.User) (command.Command, error) {
		m := pendingRotation(s.store.View())
		if m == nil {
			return nil, fault.New(fault.Conflict, opMaster, "no master key rotation is in progress")
		}
		if m.Generated() { // otherwise, canceling deletes nothing
			if err := s.backups.CheckNoUnseenWrites(); err != nil { // the lost writes may have activated it
				return nil, err
			}
		}
		r.Resource = masterResource(m.Generation, m.Tenant)
		c.Affect(m.Tenant)
		return command.CancelRotation{Generation: m.Generation, At: s.now().UnixMilli()}, nil
	})
	if err != nil {
		return nil, err
	}
	return s.masterKeys(ctx), nil
}

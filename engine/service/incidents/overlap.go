package incidents

import (
	"context"
	"errors"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const maxOverlap = 30 * 24 * time.Hour

func (in *UserIncident) checkOverlap(cluster *entity.Cluster) error {
	switch {
	case in.Overlap == 0:
	case in.Overlap < 0 || in.Overlap > maxOverlap:
		return fault.BadField("overlap_seconds", "must be positive and at most 30 days")
	case in.NewOwner == "":
		return fault.BadField("overlap_seconds", "requires hand_over_to (--hand-over)")
	case in.Revoke || in.RevokeKeys:
		return fault.BadField("overlap_seconds", "cannot be combined with revoke_applications or revoke_keys, which "+
			"revoke immediately")
	case !cluster.Since6():
		return fault.NeedsVersion("engine.incident", "an overlap requires", 6)
	}
	return nil
}

// EndOverlaps revokes the old credentials of the applications whose overlap has expired. It is a periodic task.
func (s *Service) EndOverlaps(ctx context.Context) error {
	view, now := s.store.View(), s.base.Clock().Earliest().UnixMilli()
	var errs []error
	for _, t := range view.Tenants() {
		for _, a := range view.Tenant(t.ID).Applications() {
			if a.Overlap == nil || a.Overlap.Until > now {
				continue
			}
			end := func() (command.Command, error) {
				return command.ContainApplication{Tenant: t.ID, Application: a.ID, NotBefore: now, EndOverlap: true}, nil
			}
			errs = append(errs, s.base.ChangeResource(ctx, s.base.PeriodicCall(t.ID), rbac.EndOverlap, a.ID, end))
		}
	}
	return errors.Join(errs...)
}

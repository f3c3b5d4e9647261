package kmipobjects

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// The state transitions follow KMIP 1.4 section 3.22, which is based on SP 800-57 part 1 section 7.

// edit commits the changes that the function makes to a copy of an object's metadata. The copy's state is the effective
// one, so a transition that a date caused becomes permanent.
func (s *Service) edit(
	ctx context.Context, c *usecase.Call, action rbac.Action, id string, change func(o *entity.KMIPObject, createdAt, now int64) error,
) (Object, error) {
	var result Object
	err := s.changeObject(ctx, c, action, id, func(tenant usecase.TenantView, record *entity.Secret) (command.Command, error) {
		next, now := *record, s.now()
		next.KMIP, next.UpdatedAt = record.KMIP.Clone(), now
		settle(next.KMIP, now)
		if err := change(next.KMIP, record.CreatedAt, now); err != nil {
			return nil, err
		}
		settle(next.KMIP, now)
		result = describe(&next, now)
		return s.updateCommand(tenant, record.SecretRef, next.KMIP, now)
	})
	if err != nil {
		return Object{}, err
	}
	return result, nil
}

// updateCommand returns the command that replaces an object's metadata.
func (s *Service) updateCommand(
	tenant usecase.TenantView, ref entity.SecretRef, next *entity.KMIPObject, now int64,
) (command.UpdateKMIPObject, error) {
	cmd := command.UpdateKMIPObject{Secret: ref, Object: *next, At: now}
	wait, err := s.config.DestroyWait(tenant.Record().EffectiveSettings(), nil)
	cmd.UndoUntil = s.base.Clock().Latest().UnixMilli() + wait
	return cmd, cmp.Or(err, checkRecord(next))
}

// settle records the state that the dates imply, so that it no longer depends on a node's clock.
func settle(o *entity.KMIPObject, now int64) {
	if !o.Destroyed() {
		o.State = o.StateAt(now)
	}
}

// requireState fails unless a settled object is in one of the states. The rule completes the error message.
func requireState(o *entity.KMIPObject, rule string, states ...entity.ObjectState) error {
	switch {
	case o.Destroyed():
		return ErrDestroyed
	case o.Type == entity.ObjectTemplate:
		return errTemplateState
	case !slices.Contains(states, o.State):
		return stateError(o.State, rule)
	default:
		return nil
	}
}

var errTemplateState = detailed(ErrState, "the object is a template, which has no state")

func stateError(state entity.ObjectState, rule string) error {
	return detailed(ErrState, "the object is "+state.String()+"; "+rule)
}

// ActivateObject makes a pre-active object active.
func (s *Service) ActivateObject(ctx context.Context, c *usecase.Call, id string) error {
	_, err := s.edit(ctx, c, rbac.KMIPActivate, id, func(o *entity.KMIPObject, _, now int64) error {
		err := requireState(o, "only a pre-active object can be activated", entity.ObjectPreActive)
		o.State, o.ActivationAt = entity.ObjectActive, now
		return err
	})
	return err
}

// Revocation is the reason for revoking an object.
type Revocation struct {
	Code    uint32 // KMIP revocation reason code
	Message string
	// Compromised selects the compromised state instead of the deactivated one. OccurredAt is the time of the
	// compromise, or 0 if it is unknown, in which case the object's creation is assumed (KMIP 1.4 section 3.29).
	Compromised bool
	OccurredAt  int64
}

// RevokeObject deactivates an object or marks it as compromised, which is possible even after its destruction. Repeating
// a revocation succeeds and keeps the first dates.
func (s *Service) RevokeObject(ctx context.Context, c *usecase.Call, id string, why Revocation) error {
	_, err := s.edit(ctx, c, rbac.KMIPRevoke, id, func(o *entity.KMIPObject, createdAt, now int64) error {
		o.RevocationCode, o.RevocationMessage = why.Code, why.Message
		if why.Compromised {
			return compromise(o, cmp.Or(why.OccurredAt, createdAt), now)
		}
		err := requireState(o, "it cannot be deactivated anymore",
			entity.ObjectPreActive, entity.ObjectActive, entity.ObjectDeactivated)
		if o.State != entity.ObjectDeactivated {
			o.State, o.DeactivationAt = entity.ObjectDeactivated, now
		}
		return err
	})
	return err
}

func compromise(o *entity.KMIPObject, occurredAt, now int64) error {
	switch {
	case o.Erased:
		return ErrDestroyed
	case o.Type == entity.ObjectTemplate:
		return errTemplateState
	}
	o.State, o.CompromisedAt = entity.ObjectCompromised, cmp.Or(o.CompromisedAt, now)
	o.CompromiseOccurredAt = cmp.Or(o.CompromiseOccurredAt, occurredAt)
	return nil
}

// UpdateObject changes an object's attributes. The function edits a copy of the metadata, and is called again after a
// concurrent write. It may change the names, the links, the attributes without a field of their own, and the dates that
// the state allows. It may restrict the export of the material, but only an owner can lift a restriction; see
// RecoverKMIPObject.
func (s *Service) UpdateObject(ctx context.Context, c *usecase.Call, id string, edit func(*entity.KMIPObject) error) (Object, error) {
	return s.edit(ctx, c, rbac.KMIPUpdate, id, func(o *entity.KMIPObject, _, now int64) error {
		if o.Destroyed() {
			return ErrDestroyed
		}
		old := *o
		if err := edit(o); err != nil {
			return err
		}
		return checkUpdate(old, o, now)
	})
}

func checkUpdate(old entity.KMIPObject, next *entity.KMIPObject, now int64) error {
	if old.Sensitive && !next.Sensitive || old.NotExtractable && !next.NotExtractable {
		return detailed(ErrReadOnly, "a client cannot make a sensitive or non-extractable object exportable again; "+
			"'cryptoserve kmip object show' reports whether an owner can")
	}
	for _, date := range []struct {
		name      string
		old, next int64
		lastState entity.ObjectState
	}{
		{"activation date", old.ActivationAt, next.ActivationAt, entity.ObjectPreActive},
		{"deactivation date", old.DeactivationAt, next.DeactivationAt, entity.ObjectActive},
		{"process start date", old.ProcessStartAt, next.ProcessStartAt, entity.ObjectActive},
		{"protect stop date", old.ProtectStopAt, next.ProtectStopAt, entity.ObjectActive},
	} {
		switch {
		case date.next == date.old:
		case old.Type == entity.ObjectTemplate:
			return errTemplateState
		case date.next == 0:
			return detailed(ErrReadOnly, "the "+date.name+" cannot be deleted; modify it instead")
		case old.State > date.lastState:
			return stateError(old.State, "its "+date.name+" cannot be changed anymore")
		case old.State != entity.ObjectPreActive && reached(date.old, now):
			return detailed(ErrState, "the "+date.name+" has passed and cannot be changed anymore")
		}
	}
	if copyClientFields(&old, next); !reflect.DeepEqual(&old, next) {
		return ErrReadOnly
	}
	return nil
}

// copyClientFields copies the fields that a client may both set at creation and change later.
func copyClientFields(to, from *entity.KMIPObject) {
	to.ActivationAt, to.DeactivationAt = from.ActivationAt, from.DeactivationAt
	to.ProcessStartAt, to.ProtectStopAt = from.ProcessStartAt, from.ProtectStopAt
	to.Sensitive, to.NotExtractable = from.Sensitive, from.NotExtractable
	to.Names, to.Links, to.Attributes = from.Names, from.Links, from.Attributes
}

func reached(date, now int64) bool { return date != 0 && date <= now }

var errNeedsApproval = fault.Wrap(fault.Forbidden, op, "this tenant requires approval for destructions, which only a user "+
	"can request; revoke the object instead, or ask an administrator to run "+
	"'cryptoserve kmip object destroy ID --reason TEXT'",
	fault.Cause("needs-approval"))

// DestroyObject makes an object's material unavailable immediately, and erases it after the tenant's waiting period.
func (s *Service) DestroyObject(ctx context.Context, c *usecase.Call, id string) error {
	return s.changeObject(ctx, c, rbac.KMIPDestroy, id, func(tenant usecase.TenantView, record *entity.Secret) (command.Command, error) {
		switch o := record.KMIP; {
		case o.Destroyed():
			return nil, ErrDestroyed
		case o.StateAt(s.now()) == entity.ObjectActive:
			return nil, stateError(entity.ObjectActive, "revoke it before destroying it")
		case secrets.NeedsApproval(tenant):
			return nil, errNeedsApproval
		}
		wait, err := s.config.DestroyWait(tenant.Record().EffectiveSettings(), nil)
		return command.DestroyKMIPObject{
			Secret: record.SecretRef, Revision: record.KMIP.Revision, Wait: wait,
			At: s.base.Clock().Start(time.Duration(wait) * time.Millisecond).UnixMilli(),
		}, err
	})
}

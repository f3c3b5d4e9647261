package kmipobjects

import (
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Rekey describes how a replacement differs from the key whose attributes it inherits. Both fields are optional.
type Rekey struct {
	// Offset is the time until the replacement's activation. Its other dates keep their distance from that date.
	Offset *time.Duration
	// Edit changes the replacement's draft, and is called again after a concurrent write.
	Edit func(*entity.KMIPObject) error
}

// RekeyObject generates the replacement of a symmetric key in the same store, and returns its identifier (KMIP 1.4
// section 4.4). The replacement takes the names, and the keys are linked. The old key keeps its state and material.
func (s *Service) RekeyObject(ctx context.Context, c *usecase.Call, id string, how Rekey) (string, error) {
	r := beginOn(c, rbac.KMIPRekey, id)
	end, err := s.base.PaceCreation(ctx, c, rbac.KMIPRekey, usecase.CheapKey)
	if err != nil {
		return "", s.base.Finish(c, &r, err)
	}
	defer end()
	replacementID := newID(c.Tenant())
	err = s.changeAudited(ctx, c, &r, rbac.KMIPRekey, id, func(tenant usecase.TenantView, old *entity.Secret) (command.Command, error) {
		cmd, err := s.rekeyCommand(ctx, c, tenant, old, replacementID, how)
		r.KeyID = cmd.Replacement.Version.Path
		return cmd, err
	})
	if err != nil {
		return "", err
	}
	return replacementID, nil
}

func (s *Service) rekeyCommand(
	ctx context.Context, c *usecase.Call, tenant usecase.TenantView, old *entity.Secret, id string, how Rekey,
) (cmd command.RekeyKMIPObject, err error) {
	if err := checkReplaceable(tenant, old); err != nil {
		return cmd, err
	}
	now, replaced := s.now(), old.KMIP.Clone()
	replaced.Names = nil
	replaced.Links = slices.DeleteFunc(replaced.Links, func(l entity.ObjectLink) bool { return l.Type == linkReplacement })
	addLink(replaced, linkReplacement, id)
	settle(replaced, now)
	if cmd.Replaced, err = s.updateCommand(tenant, old.SecretRef, replaced, now); err != nil {
		return cmd, err
	}
	key, err := how.replacementOf(old, now)
	if err != nil {
		return cmd, err
	}
	key.id = id
	defer func() { key.material.Destroy() }()
	if err := s.generateSymmetric(quota.WithCaller(ctx, c.Caller()), key); err != nil {
		return cmd, err
	}
	cmd.Replacement, err = s.encryptNew(ctx, c, old.Store, key, now)
	return cmd, err
}

// checkReplaceable rejects a second replacement, which would get no names, so clients would disagree about the key.
func checkReplaceable(tenant usecase.TenantView, old *entity.Secret) error {
	switch {
	case old.KMIP.Destroyed():
		return ErrDestroyed
	case old.KMIP.Type != entity.ObjectSymmetricKey:
		return detailed(ErrUsage, "only a symmetric key can be rekeyed; create or register a new object instead")
	}
	for _, l := range old.KMIP.Links {
		if next := tenant.Secret(old.Store, l.ID); l.Type == linkReplacement && next != nil && !next.KMIP.Destroyed() {
			return detailed(ErrState, "the key was already replaced by "+l.ID+"; rekey that key instead")
		}
	}
	return nil
}

// replacementOf returns the replacement of a key, without material.
func (how Rekey) replacementOf(old *entity.Secret, now int64) (*newObject, error) {
	draft := old.KMIP.Clone()
	draft.Links = []entity.ObjectLink{{ID: old.Path, Type: linkReplaced}}
	if how.Offset != nil {
		moveActivation(draft, now+how.Offset.Milliseconds())
	}
	if how.Edit != nil {
		if err := how.Edit(draft); err != nil {
			return nil, err
		}
	}
	key := fromDraft(old.Tenant, draft)
	return key, checkRecord(&key.KMIPObject)
}

// moveActivation sets the activation date. If there was one, the other dates move by as much.
func moveActivation(o *entity.KMIPObject, to int64) {
	const lastDate = 253_402_300_799_000 // the end of the year 9999, which clients use to mean never
	for _, date := range []*int64{&o.ProcessStartAt, &o.ProtectStopAt, &o.DeactivationAt} {
		if *date != 0 && o.ActivationAt != 0 {
			*date = min(max(*date+to-o.ActivationAt, 1), lastDate)
		}
	}
	o.ActivationAt = to
}

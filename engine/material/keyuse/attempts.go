package keyuse

import (
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// This file finds the version that a rejected request needed, from its header alone. The audit record names that version,
// and the response never does.

// Attribute refines an error from authorizing a call. If the caller is authorized but the key is disabled or deleted, the
// error names the active version. Attribute replaces that with the version of the same key that choice names, if any.
func (s *Service) Attribute(c *usecase.Call, err error, choice VersionChoice) error {
	namesVersion := choice.selects() || choice.Hint != nil
	if err == nil || !namesVersion {
		return err
	}

	rejection, ok := errors.AsType[*fault.Error](err)
	if !ok || rejection.KeyID == "" {
		return err
	}

	tenant := s.store.View().Tenant(c.Tenant())
	active := tenant.Version(rejection.KeyID)
	if active == nil {
		return err
	}

	if !choice.selects() {
		choice.KeyID = choice.Hint()
	}
	if v := chosenVersion(tenant, active.Context, active.KeyName, choice); v != nil {
		return rejection.ForKey(v.ID)
	}
	if k := tenant.LegacyKeyUniformTime(choice.KeyID); k != nil && k.Context == active.Context {
		return rejection.ForKey(k.KeyID)
	}
	return err
}

// chosenVersion returns the version of a key that choice selects, or nil.
func chosenVersion(tenant usecase.TenantView, context, keyName string, choice VersionChoice) *keys.Version {
	if choice.KeyID == "" {
		return tenant.VersionNumbered(context, keyName, choice.Number)
	}

	v := tenant.Version(choice.KeyID)
	if v == nil || v.Context != context || v.KeyName != keyName {
		return nil
	}
	return v
}

// DeletedVersion returns the version that choice selects among the deleted transit keys that had the name of p's key, or
// nil. If several have the version number, the key that had the name last wins.
func (p *Plan) DeletedVersion(choice VersionChoice) *keys.Version {
	if !choice.selects() || !p.TransitKey().Properties().Recreated {
		return nil
	}

	var found *keys.Version
	var created int64
	for _, k := range p.deletedKeys() {
		v := chosenVersion(p.Tenant, k.Context.Name, k.KeyName(), choice)
		if v != nil && v.DestroyAt != 0 && k.Context.CreatedAt >= created {
			found = v
			created = k.Context.CreatedAt
		}
	}
	return found
}

// deletedKeys returns the deleted transit keys that had the name of p's key. Each plan searches for them only once.
func (p *Plan) deletedKeys() []keyref.TransitKey {
	if known := p.deleted.Load(); known != nil {
		return *known
	}

	var found []keyref.TransitKey
	for c := range p.Tenant.ContextsIn(entity.Span{Prefix: entity.AsidePrefix}) {
		if c.TransitDeleted() && c.FirstName() == p.Context.Name {
			found = append(found, keyref.FindTransitKey(p.Tenant, c.Name))
		}
	}

	p.deleted.Store(&found)
	return found
}

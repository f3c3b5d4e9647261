package keyversions

import (
	"context"
	"strconv"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
)

// ContextVersions lists the versions of a context key, newest first.
func (s *Service) ContextVersions(ctx context.Context, c *usecase.Call, name string, part usecase.Range) (usecase.List[VersionInfo], error) {
	r := c.Begin(rbac.ListVersions)
	r.Context = name
	list, err := s.versions(ctx, c, part, func(tenant usecase.TenantView) (context, keyName string, err error) {
		if !entity.ValidContextName(name) {
			return "", "", keyref.ErrContextName
		}
		if tenant.Context(name) == nil {
			return "", "", contexts.ErrNoContext
		}
		return name, "", nil
	})
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return list, nil
}

// KeyVersions lists the versions of a named key, newest first.
func (s *Service) KeyVersions(ctx context.Context, c *usecase.Call, name string, part usecase.Range) (usecase.List[VersionInfo], error) {
	r := c.Begin(rbac.ListVersions)
	r.Resource = name
	list, err := s.versions(ctx, c, part, func(tenant usecase.TenantView) (context, keyName string, err error) {
		if !keys.ValidName(name) {
			return "", "", keyref.ErrKeyName
		}
		o := tenant.NamedKey(name)
		if o == nil {
			return "", "", fault.New(fault.NotFound, "engine.lifecycle", "key not found")
		}
		r.Context = o.Context
		return o.Context, name, nil
	})
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return list, nil
}

// Version returns a version of a context key or named key by ID.
func (s *Service) Version(ctx context.Context, c *usecase.Call, keyID string) (VersionInfo, error) {
	return usecase.Read(s.base, c, rbac.ListVersions, keyID, func() (VersionInfo, error) {
		tenant := s.store.View().Tenant(c.Subject.Tenant)
		v := tenant.Version(keyID)
		if v == nil {
			return VersionInfo{}, errNoVersion
		}
		return s.datedInfo(ctx, tenant, v), nil
	})
}

// versions authorizes the call and lists a key's versions, newest first, with version numbers as cursors.
func (s *Service) versions(
	ctx context.Context, c *usecase.Call, part usecase.Range,
	find func(usecase.TenantView) (context, keyName string, err error),
) (usecase.List[VersionInfo], error) {
	if _, err := s.base.AuthorizeUser(c, rbac.ListVersions); err != nil {
		return nil, err
	}
	var below uint64
	if part.After != "" {
		var err error
		if below, err = strconv.ParseUint(part.After, 10, 32); err != nil || below == 0 {
			return nil, usecase.ErrCursor
		}
	}
	tenant := s.store.View().Tenant(c.Subject.Tenant)
	context, keyName, err := find(tenant)
	if err != nil {
		return nil, err
	}

	dateOf := s.listDates(ctx, tenant)
	return usecase.MapList(usecase.ListOf(tenant.VersionsBelow(context, keyName, uint32(below)), func(v *keys.Version) string {
		return strconv.FormatUint(uint64(v.Number), 10)
	}), func(v *keys.Version) VersionInfo {
		info := s.versionInfo(tenant, v)
		info.Erasure = dateOf(v)
		return info
	}), nil
}

// SetContextMinimum sets the lowest version of a context key that may still decrypt. 0 removes the minimum.
// It returns a warning if a namesake still decrypts.
func (s *Service) SetContextMinimum(
	ctx context.Context, c *usecase.Call, name string, minimum uint32,
) (warning string, err error) {
	r := c.Begin(rbac.SetMinimumVersion)
	r.Context = name

	err = s.base.Change(ctx, c, &r, rbac.SetMinimumVersion, func() (command.Command, error) {
		if !entity.ValidContextName(name) {
			return nil, keyref.ErrContextName
		}

		tenant := s.store.View().Tenant(c.Subject.Tenant)
		key := keyref.TransitKey{Context: tenant.Context(name)}
		if key.Context == nil {
			return nil, contexts.ErrNoContext
		}

		warning = key.MinimumWarning(tenant, minimum)
		return command.SetMinimumVersion{Tenant: c.Subject.Tenant, Context: name, Minimum: minimum}, nil
	})
	return warning, err
}

// SetKeyMinimum is like SetContextMinimum for a named key.
func (s *Service) SetKeyMinimum(
	ctx context.Context, c *usecase.Call, name string, minimum uint32,
) (warning string, err error) {
	r := c.Begin(rbac.SetMinimumVersion)
	r.Resource = name

	err = s.base.Change(ctx, c, &r, rbac.SetMinimumVersion, func() (command.Command, error) {
		o, err := s.namedKeys.NamedKey(c.Subject.Tenant, name)
		if err != nil {
			return nil, err
		}
		r.Context = o.Context

		tenant := s.store.View().Tenant(o.Tenant)
		key := keyref.TransitKey{Context: tenant.Context(o.Context), NamedKey: o}
		if key.Context == nil {
			return nil, contexts.ErrNoContext
		}

		warning = key.MinimumWarning(tenant, minimum)
		return command.SetMinimumVersion{Tenant: o.Tenant, Context: o.Context, KeyName: o.Name, Minimum: minimum}, nil
	})
	return warning, err
}

// SetKeyRotation sets the age in days at which a named key is rotated automatically. 0 disables automatic rotation.
func (s *Service) SetKeyRotation(ctx context.Context, c *usecase.Call, name string, days int) error {
	r := c.Begin(rbac.SetKeyRotation)
	r.Resource = name
	return s.base.Change(ctx, c, &r, rbac.SetKeyRotation, func() (command.Command, error) {
		if days < 0 || days > contexts.MaxRotationDays {
			return nil, fault.BadField("days", "must be between 0 and 3650")
		}
		o, err := s.namedKeys.NamedKey(c.Subject.Tenant, name)
		if err != nil {
			return nil, err
		}
		r.Context = o.Context
		if o.Adopted && days != 0 {
			return nil, namedkeys.ErrAdoptedRotation
		}
		return command.SetKeyRotation{Tenant: o.Tenant, Name: o.Name, Days: uint16(days)}, nil
	})
}

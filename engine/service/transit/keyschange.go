package transit

import (
	"context"
	"fmt"
	"strconv"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const opTransitKey = "engine.transit-key"

// transitWrite is the input for building the command of an application's write to a transit key.
type transitWrite struct {
	app    *entity.Application
	tenant usecase.TenantView
	key    keyref.TransitKey // its Context is nil if the key does not exist, which only a creation has to expect
	record *audit.Record
}

// changeTransitKey authorizes, commits and audits an application's write to a transit key, and returns the key.
func (s *Service) changeTransitKey(
	ctx context.Context, c *usecase.Call, action rbac.Action, name string, build func(*transitWrite) (command.Command, error),
) (KeyInfo, error) {
	cost := usecase.CheapKey
	tenant := s.store.View().Tenant(c.Tenant())
	if k := keyref.FindTransitKey(tenant, name).NamedKey; k != nil {
		cost = keyring.CostOf(k.Algorithm, k.Protection)
	}

	return s.writeTransitKey(ctx, c, action, name, cost, build)
}

// writeTransitKey is like changeTransitKey for a key that need not exist, so the caller supplies its cost.
func (s *Service) writeTransitKey(
	ctx context.Context, c *usecase.Call, action rbac.Action, name string, cost usecase.KeyCost,
	build func(*transitWrite) (command.Command, error),
) (KeyInfo, error) {
	r := c.Begin(action)
	r.Context, r.Resource = name, name
	end, err := s.base.PaceCreation(ctx, c, action, cost)
	if err != nil {
		return KeyInfo{}, s.base.Finish(c, &r, err)
	}
	defer end()
	if err := s.base.BarrierOnce(ctx, c); err != nil {
		return KeyInfo{}, s.base.Finish(c, &r, err)
	}
	target := s.transitTarget(c, action, name)
	err = s.base.ChangeAsApplication(ctx, c, &r, usecase.ApplicationWrite{
		Action: action, Target: target, Rebuild: true,
		Build: func(app *entity.Application, tenant usecase.TenantView) (command.Command, error) {
			k, err := transitKeyIn(c, action, tenant, target, name)
			if action != rbac.CreateTransitKey && err == nil {
				err = checkManageable(tenant, k)
			}
			if err != nil {
				return nil, err
			}
			r.Context = target.Context
			return build(&transitWrite{app: app, tenant: tenant, key: k, record: &r})
		},
	})
	if err != nil || action == rbac.DeleteTransitKey {
		return KeyInfo{}, err
	}
	tenant := s.store.View().Tenant(c.Tenant())
	k := keyref.FindTransitKey(tenant, name)
	if k.Context == nil || k.Context.Name != target.Context { // deleted concurrently
		return KeyInfo{}, ErrNoKey
	}
	return transitKeyInfo(tenant, k), nil
}

// transitTarget returns the context on which an action on a transit key must be authorized. For a named key in a context
// that the caller may not use, it returns the key's name instead, so that the denial does not reveal the key.
func (s *Service) transitTarget(c *usecase.Call, action rbac.Action, name string) entity.Target {
	if k := keyref.FindTransitKey(s.store.View().Tenant(c.Tenant()), name); k.Context != nil && k.Context.Name != name {
		target := entity.Target{Context: k.Context.Name}
		if _, _, err := s.base.AuthorizeApplication(c, action, target); err == nil {
			return target
		}
	}
	return entity.Target{Context: name}
}

// Preauthorize is Preauthorize for an action on a transit key.
func (s *Service) Preauthorize(ctx context.Context, c *usecase.Call, action rbac.Action, name string) error {
	return s.admission.PreauthorizeTarget(ctx, c, action, func() entity.Target { return s.transitTarget(c, action, name) })
}

// transitKeyIn looks up a transit key for a caller who is authorized on target. If there is no such key, it returns a
// TransitKey without a Context.
func transitKeyIn(
	c *usecase.Call, action rbac.Action, tenant usecase.TenantView, target entity.Target, name string,
) (keyref.TransitKey, error) {
	if !entity.ValidContextName(name) {
		return keyref.TransitKey{}, keyref.ErrKeyName
	}
	k := keyref.FindTransitKey(tenant, name)
	if k.Context == nil && target.Context != name || k.Context != nil && k.Context.Name != target.Context {
		return keyref.TransitKey{}, keyuse.DeniedInContext(c.Subject, action, name)
	}
	return k, nil
}

var errNativeKey = fault.New(fault.Forbidden, opTransitKey, "the key was created through the native API, and the manage "+
	"permission covers only transit keys; ask an administrator to make this change")

// checkManageable checks that a key is a transit key, and that no administrator has taken it out of service. An
// application must not undo that with a rotation, or destroy what the administrator wants to examine.
func checkManageable(tenant usecase.TenantView, k keyref.TransitKey) error {
	if k.Context == nil || k.Context.TransitDeleted() {
		return ErrNoKey
	}
	if k.Properties().Type == "" {
		return errNativeKey
	}
	if k.Context.Status != entity.Enabled || k.NamedKey != nil && k.NamedKey.Disabled {
		return fault.New(fault.KeyState, opTransitKey, "the key is disabled; ask an administrator to enable it")
	}
	if v := tenant.Version(k.ActiveKey()); v != nil && v.State == keys.Suspended {
		return errSuspendedVersion(v)
	}
	return nil
}

func errSuspendedVersion(v *keys.Version) error {
	return fault.New(fault.KeyState, opTransitKey,
		fmt.Sprintf("version %d of the key is suspended; ask an administrator to resume it", v.Number))
}

// RotateKey creates a new active version of a key on behalf of an application. As in Vault, its lookups move too.
func (s *Service) RotateKey(ctx context.Context, c *usecase.Call, name string) (KeyInfo, error) {
	info, err := s.changeTransitKey(ctx, c, rbac.RotateTransitKey, name, func(w *transitWrite) (command.Command, error) {
		k := w.key
		switch {
		case k.Latest() >= k.Reserved()+keyref.MaxApplicationRotations:
			return nil, fault.New(fault.Conflict, opTransitKey, "the key has "+strconv.Itoa(keyref.MaxApplicationRotations)+
				" versions, the most that an application can create; use another key, or ask an administrator to rotate it")
		case k.NamedKey == nil:
			v, err := s.contexts.NextVersion(ctx, k.Context)
			if err != nil {
				return nil, err
			}
			w.record.KeyID, w.record.Algorithm = v.ID, string(v.Algorithm)
			return command.RotateContext{Version: *v}, nil
		}
		if err := s.base.CheckVersionQuota(c.Subject, 1); err != nil {
			return nil, err
		}
		v := s.namedKeys.NewNamedKeyVersion(k.NamedKey, k.NamedKey.NextVersion())
		if err := s.keyring.GenerateKeyMaterial(ctx, k.NamedKey, v); err != nil {
			return nil, err
		}
		w.record.KeyID, w.record.Algorithm = v.ID, string(v.Algorithm)
		return command.RotateKey{Version: *v}, nil
	})
	if err != nil {
		return KeyInfo{}, err
	}

	info.Warnings = append(info.Warnings, info.RotationCapWarnings()...)

	tenant := s.store.View().Tenant(info.Context.Tenant)
	info.Warnings = append(info.Warnings, info.MessageKeyWarnings(tenant, info.Latest(), s.base.Now())...)
	return info, nil
}

var errTransitApproval = fault.New(fault.Forbidden, opTransitKey, "the tenant requires approval to destroy keys, and an "+
	"application cannot request it; ask an administrator to run 'cryptoserve key destroy VERSION --reason TEXT' "+
	"for the key's versions")

// TrimKey schedules the destruction of the versions below the given number, as DeleteKey does for all.
func (s *Service) TrimKey(ctx context.Context, c *usecase.Call, name string, oldest uint32) (KeyInfo, error) {
	var versions []string
	info, err := s.changeTransitKey(ctx, c, rbac.TrimTransitKey, name, func(w *transitWrite) (command.Command, error) {
		k, settings := w.key, w.tenant.Record().EffectiveSettings()
		lowest, highest := max(transitKeyInfo(w.tenant, k).Available, 1), min(k.Minimum(), k.MinEncryption())
		switch {
		case k.MinEncryption() == 0:
			return nil, fault.BadField("min_available_version", "requires min_encryption_version; configure that first")
		case oldest < lowest || oldest > highest:
			return nil, fault.BadField("min_available_version", fmt.Sprintf("must be at least %d, the oldest remaining "+
				"version, and at most %d, the lower of min_decryption_version and min_encryption_version", lowest, highest))
		case oldest == 1:
			return nil, nil
		case settings.Approvers(entity.ActionDestroyKey) > 0:
			return nil, errTransitApproval
		}
		return s.transitDestruction(w, oldest, &versions)
	})
	s.evictKeys(versions)
	return info, err
}

// transitDestruction returns the command that schedules the destruction of the versions below a number, or of the whole
// key if the number is 0. It appends the IDs of those versions to ids.
func (s *Service) transitDestruction(w *transitWrite, below uint32, ids *[]string) (command.Command, error) {
	k := w.key
	for v := range w.tenant.VersionsBelow(k.Context.Name, k.KeyName(), below) {
		if v.State == keys.Suspended {
			return nil, errSuspendedVersion(v)
		}
		*ids = append(*ids, v.ID)
	}
	wait, err := s.keyVersions.DestroyWait(w.tenant.Record().EffectiveSettings(), nil)
	if err != nil {
		return nil, err
	}
	w.record.KeyID, w.record.Algorithm = k.ActiveKey(), string(k.Algorithm())
	return command.DeleteTransitKey{Tenant: k.Context.Tenant, Name: k.Name(), At: s.keyVersions.WaitStart(wait), Wait: wait, Below: below}, nil
}

func (s *Service) evictKeys(ids []string) {
	for _, id := range ids {
		s.keyring.EvictKey(id)
	}
}

// DeleteKey deletes a transit key on behalf of an application. The key becomes unusable immediately, and its
// versions are destroyed after the tenant's waiting period, until which an administrator can cancel the destruction.
func (s *Service) DeleteKey(ctx context.Context, c *usecase.Call, name string) error {
	var versions []string
	_, err := s.changeTransitKey(ctx, c, rbac.DeleteTransitKey, name, func(w *transitWrite) (command.Command, error) {
		k, settings := w.key, w.tenant.Record().EffectiveSettings()
		switch {
		case sharesContext(w.tenant, k):
			return nil, fault.New(fault.Forbidden, opTransitKey, "the key's context also holds an administrator's key; "+
				"ask an administrator to run 'cryptoserve key destroy VERSION --reason TEXT' "+
				"for the transit key's versions")
		case !k.Properties().DeletionAllowed:
			return nil, fault.New(fault.KeyState, opTransitKey, "deletion is not allowed for this key; set deletion_allowed first")
		case settings.Approvers(entity.ActionDestroyKey) > 0:
			return nil, errTransitApproval
		}
		return s.transitDestruction(w, 0, &versions)
	})
	if err == nil {
		s.evictKeys(versions)
	}
	return err
}

// sharesContext reports whether the context of a transit key also holds a native named key that is not destroyed.
// Deleting the transit key would block the rotation of that key, and its use through the Vault-compatible API.
func sharesContext(tenant usecase.TenantView, k keyref.TransitKey) bool {
	for v := range tenant.VersionsInContext(k.Context.Name) {
		if v.KeyName != "" && v.KeyName != k.KeyName() && v.State != keys.Destroyed {
			return true
		}
	}
	return false
}

package engine

import (
	"cmp"
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// KeySpec describes a named key to create.
type KeySpec struct {
	Name        string
	Context     string
	Description string
	Purpose     keys.Purpose // defaults to the algorithm's purpose
	Algorithm   string
	Protection  keys.Protection // defaults to host
}

// KeyInfo is a named key with its versions, newest first.
type KeyInfo struct {
	Record   *keys.NamedKey
	Versions []*keys.Version
	// Warnings is set only by operations that create a version.
	Warnings []string
}

// CreateKey creates a named key and its first version in the caller's tenant.
func (e *Engine) CreateKey(ctx context.Context, c *usecase.Call, spec KeySpec) (KeyInfo, error) {
	creation := keyCreation{engine: e, call: c}
	info, err := e.addKey(ctx, c, rbac.CreateKey, spec, func(o *keys.NamedKey, v *keys.Version) (string, error) {
		return "", creation.generate(ctx, o, v)
	})
	return creation.finish(ctx, info, err)
}

// addKey creates a named key. The fill callback must set the key material of the first version. If the material comes
// from a pending key import, the callback returns the ID of that import.
func (e *Engine) addKey(
	ctx context.Context, c *usecase.Call, action rbac.Action, spec KeySpec, fill func(*keys.NamedKey, *keys.Version) (string, error),
) (KeyInfo, error) {
	r := c.Begin(action)
	r.Context, r.Resource, r.Algorithm = spec.Context, spec.Name, spec.Algorithm
	var info KeyInfo
	err := e.base.Change(ctx, c, &r, action, func() (command.Command, error) {
		o, err := e.newNamedKey(c.Subject.Tenant, spec)
		if err != nil {
			return nil, err
		}
		if err := cmp.Or(e.store.View().RoomForNamedKey(o.Tenant), e.base.CheckVersionQuota(c.Subject, 1)); err != nil {
			return nil, err
		}
		v := e.newNamedKeyVersion(o, 1)
		o.ActiveKey, o.Versions = v.ID, 1
		used, err := fill(o, v)
		if err != nil {
			return nil, err
		}
		r.KeyID = v.ID
		info = KeyInfo{Record: o, Versions: []*keys.Version{v}}
		return command.CreateKey{NamedKey: *o, Version: *v, Import: used}, nil
	})
	if err != nil {
		return KeyInfo{}, err
	}
	return info, nil
}

// newNamedKey creates the record of a named key, without a version.
func (e *Engine) newNamedKey(tenantID string, spec KeySpec) (*keys.NamedKey, error) {
	if !entity.ValidContextName(spec.Context) {
		return nil, errContextName
	}
	row, err := findAlgorithm(spec.Algorithm, algs.ClassSignature, algs.ClassMAC, algs.ClassKEM, algs.ClassAgreement,
		algs.ClassPublicEncryption, algs.ClassAEAD)
	if err != nil {
		return nil, err
	}
	if err := e.checkFIPS(protectedBy(row, spec.Protection), algs.Protect); err != nil {
		return nil, err
	}
	if err := e.base.CheckDescription("description", spec.Description, "", keys.DescriptionMax); err != nil {
		return nil, err
	}
	o := &keys.NamedKey{
		Tenant: tenantID, Name: spec.Name, Context: spec.Context, Description: spec.Description, Purpose: spec.Purpose,
		Algorithm: row.Name, Protection: spec.Protection, CreatedAt: e.now().UnixMilli(),
	}
	if o.Purpose == keys.PurposeUnknown {
		o.Purpose = keys.PurposeOf(row)
	}
	if o.Protection == keys.ProtectionUnknown {
		o.Protection = keys.Host
	}
	if err := o.Validate(); err != nil {
		return nil, fault.New(fault.Malformed, "engine.key", err.Error())
	}
	if !e.store.View().Cluster().Since4() {
		if !entity.ValidPlainName(o.Name) {
			return nil, needsVersion4("key names other than 1 to 64 lowercase letters, digits and hyphens that start with a letter require")
		}
		if keys.AlgorithmNeedsVersion4(row.Name) {
			return nil, needsVersion4(string(row.Name) + " keys require")
		}
	}
	if o.Protection == keys.HSM {
		if err := e.hsm.Supports(row.Name); err != nil {
			return nil, err
		}
	}
	tenant := e.store.View().Tenant(tenantID)
	if c := tenant.Context(spec.Context); c == nil {
		return nil, fault.New(fault.NotFound, "engine.key", "context not found")
	}
	if tenant.NamedKey(spec.Name) != nil {
		return nil, fault.New(fault.Conflict, "engine.key", "a key with this name already exists")
	}
	return o, nil
}

func (e *Engine) newNamedKeyVersion(o *keys.NamedKey, number uint32) *keys.Version {
	return &keys.Version{
		ID: newKeyID(o.Context), Tenant: o.Tenant, Context: o.Context, KeyName: o.Name, Number: number, State: keys.Active,
		Algorithm: o.Algorithm, CreatedAt: e.now().UnixMilli(), WithHMACKey: storesHMACKey(e.transitPropertiesOf(o).Type),
	}
}

// generateKeyMaterial generates the key of a version.
func (e *Engine) generateKeyMaterial(ctx context.Context, o *keys.NamedKey, v *keys.Version) error {
	row, ok := algs.Lookup(o.Algorithm)
	if !ok {
		return fault.New(fault.AlgorithmDisallowed, "engine.key", "this node does not support the key's algorithm")
	}
	if err := e.checkFIPS(protectedBy(row, o.Protection), algs.Protect); err != nil {
		return err
	}
	if o.Protection == keys.HSM {
		end, err := e.awaitGeneration(ctx, row.Name)
		if err != nil {
			return err
		}
		defer end()
		public, blob, err := e.hsm.GenerateKey(ctx, o.Tenant, row.Name)
		if err != nil {
			return err
		}
		v.Wrapped = blob
		return setHSMPublicKey(v, row, public)
	}
	return e.generateHostKey(ctx, v, e.transitPropertiesOf(o).KeyBytes)
}

// generateHostKey generates the key of a host-protected version. If macBytes is not 0, it overrides the size of a MAC
// key.
func (e *Engine) generateHostKey(ctx context.Context, v *keys.Version, macBytes uint16) error {
	row, _ := algs.Lookup(v.Algorithm)
	switch row.Class {
	case algs.ClassSignature:
		return e.generateKeyPair(ctx, v, signature.Generate)
	case algs.ClassMAC:
		key, err := e.hsm.Random(ctx, int(cmp.Or(macBytes, row.KeyBits/8)))
		if err != nil {
			return err
		}
		defer clear(key)
		return e.sealKeyPair(ctx, v, nil, key)
	default:
		return e.generateKeyPair(ctx, v, kem.Generate)
	}
}

// RotateKey creates a new active version of a named key. Older versions can still process existing data.
func (e *Engine) RotateKey(ctx context.Context, c *usecase.Call, name string) (KeyInfo, error) {
	return e.rotateKey(ctx, c, name, "")
}

// rotateKey rotates a named key. If the "from" argument is not empty, it must be the ID of the active version, or the
// rotation fails.
func (e *Engine) rotateKey(ctx context.Context, c *usecase.Call, name, from string) (KeyInfo, error) {
	creation := keyCreation{engine: e, call: c}
	info, err := e.addKeyVersion(ctx, c, rbac.RotateKey, name, func(o *keys.NamedKey, v *keys.Version) (string, error) {
		if from != "" && o.ActiveKey != from {
			return "", errAlreadyRotated
		}
		return "", creation.generate(ctx, o, v)
	})
	return creation.finish(ctx, info, err)
}

func (e *Engine) addKeyVersion(
	ctx context.Context, c *usecase.Call, action rbac.Action, name string, fill func(*keys.NamedKey, *keys.Version) (string, error),
) (KeyInfo, error) {
	r := c.Begin(action)
	r.Resource = name
	var v *keys.Version
	err := e.base.Change(ctx, c, &r, action, func() (command.Command, error) {
		o, err := e.namedKey(c.Subject.Tenant, name)
		if err != nil {
			return nil, err
		}
		if o.Adopted {
			return nil, errAdoptedRotation
		}
		if o.Disabled && c.Subject.Kind != rbac.KindAppliance { // see rotateDue
			return nil, fault.New(fault.KeyState, "engine.key", "the key is disabled; enable it first")
		}
		if err := e.base.CheckVersionQuota(c.Subject, 1); err != nil {
			return nil, err
		}
		v = e.newNamedKeyVersion(o, o.NextVersion())
		used, err := fill(o, v)
		if err != nil {
			return nil, err
		}
		r.Context, r.KeyID, r.Algorithm = o.Context, v.ID, string(v.Algorithm)
		return command.RotateKey{Version: *v, Import: used}, nil
	})
	if err != nil {
		return KeyInfo{}, err
	}
	return e.keyInfo(e.store.View().Tenant(v.Tenant), name), nil
}

func (e *Engine) namedKey(tenant, name string) (*keys.NamedKey, error) {
	if !keys.ValidName(name) {
		return nil, errKeyName
	}
	o := e.store.View().Tenant(tenant).NamedKey(name)
	if o == nil {
		return nil, fault.New(fault.NotFound, "engine.key", "key not found")
	}
	return o, nil
}

// SetKeyDisabled disables or enables a named key. A disabled key cannot be used for any operation.
func (e *Engine) SetKeyDisabled(ctx context.Context, c *usecase.Call, name string, disabled bool) (KeyInfo, error) {
	action := rbac.EnableKey
	if disabled {
		action = rbac.DisableKey
	}
	r := c.Begin(action)
	r.Resource = name
	err := e.base.Change(ctx, c, &r, action, func() (command.Command, error) {
		o, err := e.namedKey(c.Subject.Tenant, name)
		if err != nil {
			return nil, err
		}
		r.Context, r.KeyID = o.Context, o.ActiveKey
		return command.SetKeyDisabled{Tenant: o.Tenant, Name: o.Name, Disabled: disabled}, nil
	})
	if err != nil {
		return KeyInfo{}, err
	}
	return e.keyInfo(e.store.View().Tenant(c.Subject.Tenant), name), nil
}

// keyInfo returns a named key with its versions. Record is nil if the key was deleted.
func (e *Engine) keyInfo(tenant usecase.TenantView, name string) KeyInfo {
	info := KeyInfo{Record: tenant.NamedKey(name)}
	for _, v := range tenant.NamedKeyVersions(name) {
		info.Versions = append(info.Versions, e.displayed(v))
	}
	return info
}

// displayed returns a version as callers see it. A key that was migrated to an HSM that cannot wrap keys has been in
// host memory, so it is shown as imported. Its record is unchanged, so that rotations still replace it.
func (e *Engine) displayed(v *keys.Version) *keys.Version {
	if !e.resident.keepsKeys || len(v.Wrapped) == 0 || v.HSMOnly() {
		return v
	}
	migrated := *v
	migrated.Imported = true
	return &migrated
}

// ListedKey is a named key in a list.
type ListedKey = usecase.Lazy[*keys.NamedKey, KeyInfo]

// Keys lists the named keys that the subject may use, sorted by name.
func (e *Engine) Keys(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[ListedKey], error) {
	r := c.Begin(rbac.ListKeys)
	list, err := e.keys(c, part)
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return list, nil
}

func (e *Engine) keys(c *usecase.Call, part usecase.Range) (usecase.List[ListedKey], error) {
	visible, tenant, err := e.visibleKeys(c, rbac.ListKeys)
	if err != nil {
		return nil, err
	}
	candidates := tenant.NamedKeysIn(part)
	if c.Subject.Kind == rbac.KindApplication { // visibleKeys has found it in this view
		candidates = tenant.NamedKeyCandidates(tenant.Application(c.Subject.ID), part)
	}
	return usecase.LazyList(usecase.ListOf(candidates, func(o *keys.NamedKey) string {
		if !visible(o) {
			return ""
		}
		return o.Name
	}), func(o *keys.NamedKey) KeyInfo { return e.keyInfo(tenant, o.Name) }), nil
}

// visibleKeys returns a filter for the named keys that the subject may see.
func (e *Engine) visibleKeys(c *usecase.Call, action rbac.Action) (func(*keys.NamedKey) bool, usecase.TenantView, error) {
	s := c.Subject
	if s == nil {
		return nil, nil, usecase.ErrNotAuthenticated
	}
	if err := e.base.RequireLease(c); err != nil {
		return nil, nil, err
	}
	view := e.store.View()
	tenant := view.Tenant(s.Tenant)
	if s.Kind != rbac.KindApplication {
		_, err := e.base.AuthorizeUser(c, action)
		return func(*keys.NamedKey) bool { return true }, tenant, err
	}
	app, err := usecase.CurrentApplication(view, tenant, s)
	if err != nil {
		return nil, nil, err
	}
	return func(o *keys.NamedKey) bool { return rbac.ApplicationMay(s, app, rbac.ReadKey, o.Context) }, tenant, nil
}

// Key returns a named key. It returns fault.NotFound both if the key does not exist and if the subject may not see it.
func (e *Engine) Key(_ context.Context, c *usecase.Call, name string) (KeyInfo, error) {
	r := c.Begin(rbac.ReadKey)
	r.Resource = name
	info, err := func() (KeyInfo, error) {
		visible, tenant, err := e.visibleKeys(c, rbac.ReadKey)
		if err != nil {
			return KeyInfo{}, err
		}
		if !keys.ValidName(name) {
			return KeyInfo{}, errKeyName
		}
		o := tenant.NamedKey(name)
		if o == nil || !visible(o) {
			return KeyInfo{}, fault.New(fault.NotFound, "engine.key", "key not found")
		}
		r.Context, r.KeyID = o.Context, o.ActiveKey
		return e.keyInfo(tenant, name), nil
	}()
	if err := e.base.Finish(c, &r, err); err != nil {
		return KeyInfo{}, err
	}
	return info, nil
}

// setHSMPublicKey stores the public key of an HSM-protected key pair in v. It does nothing for a secret key.
func setHSMPublicKey(v *keys.Version, row algs.Row, spki []byte) error {
	if row.Class == algs.ClassMAC || row.Class == algs.ClassAEAD {
		return nil
	}
	public, err := keyenc.ParseSPKI(row.Name, spki)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.key", "", err)
	}
	v.Public = public
	return nil
}

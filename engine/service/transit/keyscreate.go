package transit

import (
	"cmp"
	"context"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// KeySpec describes a transit key to create.
type KeySpec struct {
	Name                string
	Type                entity.TransitType // defaults to aes256-gcm96
	Derived, Convergent bool
	KeyBytes            int           // for type hmac, where it defaults to 32; ignored for other types
	RotationPeriod      time.Duration // see rotationFields; 0 disables automatic rotation
	// OnFirstUse is set if the client has only used the name, and has not asked to create a key.
	OnFirstUse bool
}

// CreateKey creates a transit key on behalf of an application. If a key with the name exists, including one that
// a concurrent request has just created, it returns that key unchanged. A deleted key is set aside.
func (s *Service) CreateKey(ctx context.Context, c *usecase.Call, spec KeySpec) (KeyInfo, error) {
	var built command.Command // reused after a conflict, because generating an RSA key takes seconds
	cost := keyring.CostOf(spec.Type.Algorithm(), keys.Host)
	return s.writeTransitKey(ctx, c, rbac.CreateTransitKey, spec.Name, cost, func(w *transitWrite) (command.Command, error) {
		switch {
		case w.key.Context != nil && !w.key.Context.TransitDeleted():
			return nil, nil
		case command.FirstNumber(built) > s.base.ReservedForNewNames():
			return built, nil
		case spec.OnFirstUse:
			if err := s.base.CheckImplicit(entity.NameOfKey(c.Tenant(), spec.Name)); err != nil {
				return nil, err
			}
		}
		k, err := s.newTransitRecords(c.Tenant(), spec)
		if err != nil {
			return nil, err
		}
		if err := s.checkTransitRoom(c, w.app, k); err != nil {
			return nil, err
		}
		cmd, err := s.generateTransitKey(ctx, k)
		if err != nil {
			return nil, err
		}
		w.record.KeyID, w.record.Algorithm = k.ActiveKey(), string(k.Algorithm())
		built = cmd
		return built, nil
	})
}

// newTransitRecords builds and checks the records of a new transit key, without versions. A symmetric key gets format 4
// if its tenant forbids the transit format.
func (s *Service) newTransitRecords(tenantID string, spec KeySpec) (keyref.TransitKey, error) {
	if !entity.ValidContextName(spec.Name) {
		return keyref.TransitKey{}, keyref.ErrKeyName
	}
	t := &entity.TransitKey{Type: cmp.Or(spec.Type, entity.TransitAES256), Derived: spec.Derived, Convergent: spec.Convergent}
	if t.Type == entity.TransitHMAC {
		size := cmp.Or(spec.KeyBytes, entity.TransitHMACMinBytes)
		t.KeyBytes = uint16(min(max(size, 0), entity.TransitHMACMaxBytes+1)) // Validate rejects the extremes
	}
	if err := t.Validate(); err != nil {
		return keyref.TransitKey{}, fault.New(fault.Malformed, opTransitKey, err.Error())
	}
	days, seconds, err := rotationFields(spec.RotationPeriod)
	if err != nil {
		return keyref.TransitKey{}, err
	}
	t.RotationSeconds = seconds
	if err := s.checkTransitFIPS(*t); err != nil {
		return keyref.TransitKey{}, err
	}
	now := s.now().UnixMilli()
	c := &entity.Context{
		Tenant: tenantID, Name: spec.Name, Algorithm: algs.AES256GCM, Format: 4, Derivation: entity.Salted,
		Status: entity.Enabled, CreatedAt: now, Transit: t,
	}
	if !t.Type.Symmetric() {
		row, _ := algs.Lookup(t.Type.Algorithm())
		return keyref.TransitKey{Context: c, NamedKey: &keys.NamedKey{
			Tenant: tenantID, Name: spec.Name, Context: spec.Name, Purpose: keys.PurposeOf(row), Algorithm: row.Name,
			Protection: keys.Host, CreatedAt: now, RotationDays: days,
		}}, nil
	}
	c.Algorithm, c.RotationDays = t.Type.Algorithm(), days
	switch {
	case !s.store.View().Tenant(tenantID).Record().EffectiveSettings().ForbidTransitFormat:
		c.Format = entity.FormatTransit
	case t.Derived:
		return keyref.TransitKey{}, keyref.AlgorithmDisallowed("derived keys require the transit format, which the tenant forbids; " +
			"omit derived and context, or ask an owner to change the setting forbid_transit_format")
	}
	return keyref.TransitKey{Context: c}, nil
}

// checkTransitRoom checks the quotas for a new transit key before its key is generated.
func (s *Service) checkTransitRoom(c *usecase.Call, app *entity.Application, k keyref.TransitKey) error {
	view := s.store.View()
	if err := view.RoomForTransitKey(app, k.Context.Name); err != nil || k.NamedKey == nil {
		return err
	}
	const versions = 2 // of the named key and of its context
	return cmp.Or(view.RoomForNamedKey(app.Tenant), s.base.CheckVersionQuota(c.Subject, versions))
}

// checkTransitFIPS checks that the FIPS policy lets a transit key protect new data.
func (s *Service) checkTransitFIPS(t entity.TransitKey) error {
	row, _ := algs.Lookup(t.Type.Algorithm())
	if t.DerivesKeyPairs() {
		row = row.With(algs.WithDerivedKey)
	}
	if err := s.fips.Check(row, algs.Protect); err != nil || !t.Convergent {
		return err
	}
	return s.fips.Check(algs.Convergent, algs.Protect)
}

// generateTransitKey generates the first versions for the records that newTransitRecords built, and completes those.
func (s *Service) generateTransitKey(ctx context.Context, k keyref.TransitKey) (command.CreateTransitKey, error) {
	k.Context.Reserved = s.base.ReservedForNewNames()
	own, err := s.contexts.NewVersion(ctx, k.Context, k.Context.NextVersion())
	if err != nil {
		return command.CreateTransitKey{}, err
	}
	k.Context.ActiveKey, k.Context.Versions = own.ID, own.Number
	if k.NamedKey == nil {
		return command.CreateTransitKey{Context: *k.Context, Versions: []keys.Version{*own}}, nil
	}

	k.NamedKey.Reserved = k.Context.Reserved
	v := s.namedKeys.NewNamedKeyVersion(k.NamedKey, k.NamedKey.NextVersion())
	v.WithHMACKey = keyref.StoresHMACKey(k.Properties().Type)
	if err := s.keyring.GenerateHostKey(ctx, v, k.Properties().KeyBytes); err != nil {
		return command.CreateTransitKey{}, err
	}
	k.NamedKey.ActiveKey, k.NamedKey.Versions = v.ID, v.Number
	return command.CreateTransitKey{Context: *k.Context, Versions: []keys.Version{*v}, NamedKey: k.NamedKey, ContextVersion: own}, nil
}

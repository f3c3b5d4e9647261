package keyuse

import (
	"context"
	"errors"
	"fmt"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
)

// VersionSelector chooses the key version that protects new data.
type VersionSelector interface {
	// Version returns the version, if its state and format allow it to protect new data.
	Version(p *Plan) (*keys.Version, error)
	// Requested returns the number of the version that the caller asked for, or 0, and whether callers can ask for one.
	Requested() (number uint32, selectable bool)
}

// ActiveVersion selects the active version.
type ActiveVersion struct{}

// Version implements VersionSelector.
func (ActiveVersion) Version(p *Plan) (*keys.Version, error) {
	if p.Active.TransitFormat {
		return nil, errTransitOnly
	}
	return p.ActiveVersion()
}

// Requested implements VersionSelector.
func (ActiveVersion) Requested() (number uint32, selectable bool) { return 0, false }

// MayProcess reports whether p's subject may use key version v on existing data, for example to decrypt or verify.
func (p *Plan) MayProcess(v *keys.Version) bool {
	key, covered := p.KeyOf(v)
	return covered && v.Allows(keys.Process, p.allowCompromised) && v.Number >= key.Minimum()
}

// Version returns the key version with the given ID in the subject's tenant, or nil if there is none.
func (p *Plan) Version(id string) *keys.Version {
	if id == p.Active.ID {
		return p.Active
	}
	return p.Tenant.Version(id)
}

// errTransitOnly keeps the key of a transit ciphertext from being used in another format.
var errTransitOnly = keyref.AlgorithmDisallowed("this context uses the transit format, which only the Vault-compatible API " +
	"supports; use that API, or switch the context to format 4")

// RequireProtect returns an error unless the version may protect new data in a native format.
func RequireProtect(v *keys.Version) error {
	if v.TransitFormat {
		return errTransitOnly
	}
	return RequireActive(v)
}

// ActiveVersion returns the active version of p's key, if it may protect new data.
func (p *Plan) ActiveVersion() (*keys.Version, error) {
	if p.Active.Number < p.TransitKey().MinEncryption() {
		return nil, fault.New(fault.KeyState, "engine.encrypt", "the import of the key is incomplete; repeat it")
	}
	return p.Active, RequireActive(p.Active)
}

// RequireActive returns fault.KeyState unless the version's state allows it to protect new data.
func RequireActive(v *keys.Version) error {
	if v.Allows(keys.Protect, false) {
		return nil
	}
	return fault.New(fault.KeyState, "engine.encrypt", "the key version cannot protect new data because its state is "+v.State.String()).
		ForKey(v.ID)
}

// DEKFor returns a version's data key, which the caller must release. The plan remembers the active version's key, so
// that later calls skip the lookup in the key cache.
func (s *Service) DEKFor(ctx context.Context, plan *Plan, version *keys.Version) (*keyring.CachedKey[sensitive.Bytes], error) {
	if version != plan.Active {
		return s.keyring.DEK(ctx, version)
	}

	remembered := plan.dek.Load()
	if s.keyring.Reacquire(remembered) {
		return remembered, nil
	}

	key, err := s.keyring.DEK(ctx, version)
	if err != nil {
		return nil, err
	}

	if keyring.MayCache(version) {
		plan.dek.Store(key)
	}
	return key, nil
}

// LookupVersion returns the key version with the given number, or for 0 the one that serves lookups, if it may compute
// MACs or convergent ciphertexts.
//
// A deactivated version is accepted when the caller selects it by number, because a lookup in a blind index must
// compute the stored value again. A compromised version is never accepted.
func (p *Plan) LookupVersion(number uint32) (*keys.Version, error) {
	if number == 0 {
		return p.versionForLookups()
	}
	v, err := p.NumberedVersion(number)
	if err != nil {
		return nil, err
	}
	if !p.mayLookUp(v) {
		return nil, fault.New(fault.KeyState, "engine.key", fmt.Sprintf("version %d of key %q is not usable; check "+
			"the version's state and the key's minimum version", number, p.TransitKey().Name())).ForKey(v.ID)
	}
	return v, nil
}

// ErrNoKeyVersion is the cause of a fault.NotFound for a version number that an existing key does not have.
var ErrNoKeyVersion = errors.New("unknown version number")

// NumberedVersion returns the version of p's key that has the given number, which must not be 0.
func (p *Plan) NumberedVersion(number uint32) (*keys.Version, error) {
	if number == p.Active.Number {
		return p.Active, nil
	}
	key := p.TransitKey()
	if v := key.Version(p.Tenant, number); v != nil {
		return v, nil
	}

	detail := fmt.Sprintf("key %q has no version %d", key.Name(), number)
	if first := key.FirstAbove(p.Tenant, number); first != 0 {
		detail += fmt.Sprintf("; its first version is %d", first)
	}
	return nil, fault.Wrap(fault.NotFound, "engine.key", detail, ErrNoKeyVersion)
}

// CountUses counts n uses of v. Uses of a replaced version count as uses on existing data. KeyUsage and the impact
// previews then report that the version is still needed. A certified version's uses are signatures.
func (s *Service) CountUses(p *Plan, v *keys.Version, n int) {
	if n > 0 && v.ID == p.Active.ID && v.State == keys.Active {
		s.keyring.CountProtect(p.Counter, uint64(n))
		return
	}
	if n > 0 && v.KeepsSigning() {
		s.CountSignatures(v, uint64(n))
		return
	}
	for range n {
		s.keyring.CountProcess(v)
	}
}

// FormatOf returns the format of new ciphertexts under v, or 0 for a named key.
func (p *Plan) FormatOf(v *keys.Version) int {
	switch {
	case v.TransitFormat:
		return entity.FormatTransit
	case p.NamedKey != nil:
		return 0
	default:
		return int(p.Context.Format)
	}
}

// TransitFormat returns the parameters of v's ciphertexts in the transit format.
func (p *Plan) TransitFormat(v *keys.Version) transitcipher.Params {
	key, _ := p.KeyOf(v)
	t := key.Properties()
	return transitcipher.Params{Algorithm: v.Algorithm, Derived: t.Derived, Convergent: t.Convergent}
}

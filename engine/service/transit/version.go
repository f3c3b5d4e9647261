package transit

import (
	"context"
	"fmt"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
)

func unselectable(number uint32, reason string) *fault.Error {
	return fault.New(fault.KeyState, "engine.transit", fmt.Sprintf("version %d cannot protect new data, because %s; "+
		"omit key_version", number, reason))
}

// requestedVersion is the key_version of a request. 0 selects the active version, or the one that serves lookups.
type requestedVersion uint32

func (n requestedVersion) Requested() (number uint32, selectable bool) { return uint32(n), true }

// isLookup reports whether the request computes a convergent ciphertext without naming a version.
func (n requestedVersion) isLookup(p *keyuse.Plan) bool {
	return n == 0 && p.NamedKey == nil && p.Context.Convergent()
}

// Version returns the key version that encrypts or signs a message, if its state and format allow that.
func (n requestedVersion) Version(p *keyuse.Plan) (v *keys.Version, err error) {
	switch {
	case n.isLookup(p):
		v, err = p.LookupVersion(0)
	case n == 0, uint32(n) == p.Active.Number:
		v, err = p.ActiveVersion()
	default:
		v, err = olderVersion(p, uint32(n))
	}
	if err != nil {
		return nil, err
	}
	if v.TransitFormat && p.Tenant.Record().EffectiveSettings().ForbidTransitFormat {
		return nil, errEncryptForbiddenFormat
	}
	return v, nil
}

// olderVersion returns the version with a number other than the active one's, if it may protect new data.
func olderVersion(p *keyuse.Plan, number uint32) (*keys.Version, error) {
	key := p.TransitKey()
	first := key.FirstAbove(p.Tenant, number)

	v, err := p.LookupVersion(number)
	switch {
	case number > p.Active.Number:
		return nil, unselectable(number, fmt.Sprintf("the latest key version is %d", p.Active.Number))
	case err != nil && first != 0:
		return nil, unselectable(number, fmt.Sprintf("the key's first version is %d", first))
	case err != nil:
		return nil, unselectable(number, "it is not usable, or is below min_encryption_version or min_decryption_version").
			ForKey(fault.KeyOf(err))
	case v.Withdrawn:
		return nil, unselectable(number, "an administrator withdrew it").ForKey(v.ID)
	case v.Certified:
		return keyuse.SigningVersion(number).Version(p)
	case key.Properties().Convergent: // a lookup computes a stored ciphertext again
		return v, nil
	case key.Properties().Type == "":
		return nil, unselectable(number, "a native key uses only its latest version")
	case v.Algorithm != p.Active.Algorithm || v.TransitFormat != p.Active.TransitFormat:
		return nil, unselectable(number, "the key's algorithm or format has changed")
	case !v.Superseded(p.Tenant):
		return nil, unselectable(number, "an administrator or a restore deactivated it")
	case v.Leased >= keys.RotateAt:
		return nil, encryption.ErrVersionExhausted
	}
	return v, keyuse.RequireActive(p.Active)
}

// spendTransitMessage counts a message in the transit format against its version's limit.
func (s *Service) spendTransitMessage(ctx context.Context, p *keyuse.Plan, v *keys.Version) error {
	current := v.ID == p.Active.ID || p.Context.Keeps(v)
	if !current && p.TransitKey().Properties().Convergent {
		// Requests name an older version to find stored rows. They repeat earlier messages, and so use no new nonces.
		return nil
	}
	return s.encryption.SpendMessage(ctx, v)
}

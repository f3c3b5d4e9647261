package keyuse

import (
	"fmt"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// SigningVersion is the number of the version that a request asks to sign with. 0 selects the active version.
type SigningVersion uint32

// Requested implements VersionSelector.
func (n SigningVersion) Requested() (number uint32, selectable bool) { return uint32(n), true }

// Version implements VersionSelector.
func (n SigningVersion) Version(p *Plan) (*keys.Version, error) {
	if n == 0 || uint32(n) == p.Active.Number {
		return p.ActiveVersion()
	}
	v, err := p.LookupVersion(uint32(n))
	switch {
	case err != nil:
		return nil, err
	case v.Withdrawn:
		return nil, fault.New(fault.KeyState, "engine.sign", fmt.Sprintf("version %d was withdrawn; use a newer one", n)).ForKey(v.ID)
	case !p.NamedKey.HasObjects(v):
		return nil, fault.New(fault.KeyState, "engine.sign", fmt.Sprintf("version %d was replaced; omit the version", n)).ForKey(v.ID)
	case !p.Active.StopsOlderVersions():
		return v, nil
	}
	return v, RequireActive(p.Active) // stopping the active version stops the key, as in the Vault-compatible API
}

// CountSignatures counts n signatures by a version that need not be the active one.
func (s *Service) CountSignatures(v *keys.Version, n uint64) {
	s.keyring.CountProtect(s.keyring.CounterOf(v), n)
}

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
	if _, err := p.NumberedVersion(uint32(n)); err != nil {
		return nil, err
	}
	return nil, fault.New(fault.KeyState, "engine.sign", fmt.Sprintf("version %d was replaced; omit the version", n))
}

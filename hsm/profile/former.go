package profile

import (
	"cmp"
	"errors"

	"cryptoserve/engine/sys/yamlfile"
)

// ParseTolerant is like Parse, but also accepts what earlier releases did, so that an upgrade does not stop a node. It
// then returns both the profile as they read it and the problem to report.
func ParseTolerant(text []byte) (*Profile, error) {
	p, err := Parse(text)
	var file customProfile
	accepted, former := yamlfile.DecodeFormer(text, &file), &file.Profile
	former.Advice = cmp.Or(former.Advice, file.FormerAdvice)
	switch {
	case !accepted || former.validate() != nil:
		return p, err
	case err != nil:
		return former, err
	case p.vendorNumbers() != former.vendorNumbers():
		return former, errors.New("a PKCS#11 constant with a leading zero is ambiguous; write it in hex, such as 0x210B")
	default:
		return p, nil
	}
}

func (p *Profile) vendorNumbers() [4]uint {
	return [4]uint{p.KeyWrap, p.HMACKeyType, p.HMACKeyGen, p.PublicValueAttribute}
}

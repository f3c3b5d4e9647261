package hsm

import (
	_ "embed" // for profiles.yaml
	"slices"
	"sync"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// Profile describes how a PKCS#11 module differs from the standard.
type Profile = profile.Profile

// Level describes which keys an HSM can hold.
type Level = profile.Level

// Supported levels; see [profile.Level].
const (
	KeysFull       = profile.KeysFull
	KeysDeriveOnly = profile.KeysDeriveOnly
)

// keyWrapKWP is the standard PKCS#11 mechanism number for RFC 5649 key wrap. profiledModule replaces it with the
// vendor's number where that differs.
const keyWrapKWP = profile.KeyWrapKWP

//go:embed profiles.yaml
var profilesYAML []byte

// builtinProfiles parses the built-in profiles on first use, to keep the daemon and the helper process quick to start.
var builtinProfiles = sync.OnceValue(func() profile.Table {
	table, err := profile.ParseTable(profilesYAML)
	if err != nil {
		panic("hsm: profiles.yaml: " + err.Error())
	}
	return table
})

// profileForModel applies Profile.DeriveOnlyModels to a logged-in PKCS#11 token. A token that already has wrapping keys
// keeps them, because they may protect data.
func profileForModel(m p11.Module, s pkcs11.SessionHandle, p *Profile, model string) (*Profile, error) {
	if !slices.Contains(p.DeriveOnlyModels, model) {
		return p, nil
	}
	found, err := findLabel(m, &session{handle: s}, LabelWrapSecret)
	if err != nil {
		return nil, err
	}
	resolved := *p
	resolved.DeriveOnlyModels = nil
	if len(found) == 0 {
		resolved.Keys = KeysDeriveOnly
		resolved.Trust = ""
	}
	return &resolved, nil
}

// Profiles returns the built-in profiles.
func Profiles() []Profile {
	var list []Profile
	for _, p := range builtinProfiles() {
		list = append(list, *p)
	}
	return list
}

// ProfileNamed returns a built-in profile, or fault.Malformed with the list of valid names.
func ProfileNamed(name string) (*Profile, error) { return builtinProfiles().Named(name) }

// ParseProfile parses a custom profile, which has the fields of one entry in profiles.yaml.
func ParseProfile(text []byte) (*Profile, error) { return profile.Parse(text) }

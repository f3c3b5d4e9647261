package hsm

import "cryptoserve/hsm/profile"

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

// Profiles returns the built-in profiles.
func Profiles() []Profile { return profile.Builtin() }

// ProfileNamed returns a built-in profile, or fault.Malformed with the list of valid names.
func ProfileNamed(name string) (*Profile, error) { return profile.Named(name) }

// ParseProfile parses a custom profile, which has the fields of one entry in profile/profiles.yaml.
func ParseProfile(text []byte) (*Profile, error) { return profile.Parse(text) }

package keys

import (
	"fmt"
	"regexp"
	"unicode/utf8"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/stamp"
)

// Purpose is the one kind of operation that a named key may be used for (SP 800-57 part 1, section 5.2). The zero value
// is unknown.
type Purpose uint8

// Purposes. The values are persisted and must never be changed or reused.
const (
	PurposeUnknown Purpose = 0
	PurposeSign    Purpose = 1
	PurposeMAC     Purpose = 2
	PurposeKEM     Purpose = 3
	PurposeAgree   Purpose = 4
	PurposeEncrypt Purpose = 5
)

var purposeNames = [...]string{"unknown", "sign", "mac", "kem", "agree", "encrypt"}

func (p Purpose) String() string {
	if int(p) >= len(purposeNames) {
		return purposeNames[PurposeUnknown]
	}
	return purposeNames[p]
}

// ParsePurpose parses a purpose name. It returns PurposeUnknown for an invalid name.
func ParsePurpose(name string) Purpose {
	for i, n := range purposeNames {
		if i > 0 && n == name {
			return Purpose(i)
		}
	}
	return PurposeUnknown
}

// purposeOf maps each algorithm class to the purpose of its keys.
var purposeOf = map[algs.Class]Purpose{
	algs.ClassSignature:        PurposeSign,
	algs.ClassMAC:              PurposeMAC,
	algs.ClassKEM:              PurposeKEM,
	algs.ClassAgreement:        PurposeAgree,
	algs.ClassPublicEncryption: PurposeEncrypt,
	// Data is normally encrypted with a context's own key. A symmetric named key is for encrypting inside the HSM.
	algs.ClassAEAD: PurposeEncrypt,
}

// PurposeOf returns the purpose of an algorithm's keys, or PurposeUnknown if named keys cannot use the algorithm.
func PurposeOf(row algs.Row) Purpose {
	if row.ReadOnly {
		return PurposeUnknown
	}
	return purposeOf[row.Class]
}

// Protection specifies whether a key is used in the node's memory or only inside the HSM. The zero value is unknown.
type Protection uint8

// Protection levels; see appliance/docs/security/keys.md. The values are persisted.
const (
	ProtectionUnknown Protection = 0
	Host              Protection = 1 // encrypted at rest, decrypted in the node's memory for use
	HSM               Protection = 2 // generated and used in the HSM, never in plaintext outside it
)

func (p Protection) String() string {
	switch p {
	case Host:
		return "host"
	case HSM:
		return "hsm"
	default:
		return "unknown"
	}
}

// ParseProtection parses a protection name. It returns ProtectionUnknown for an invalid name.
func ParseProtection(name string) Protection {
	switch name {
	case "host":
		return Host
	case "hsm":
		return HSM
	default:
		return ProtectionUnknown
	}
}

// NameMax is the maximum length of a named key's name.
const NameMax = 128

var keyName = regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}$`)

// ValidName reports whether name is a valid name for a named key. The rule is the same as for contexts. Before cluster
// protocol version 4, the name must also satisfy entity.ValidPlainName.
func ValidName(name string) bool { return keyName.MatchString(name) }

// NamedKey is a named key. It belongs to a context, whose grants control access to it, and has versions, one of which is
// active. Its name is unique in the tenant. Records are never modified in place.
type NamedKey struct {
	Tenant      string     `cbor:"1,keyasint"`
	Name        string     `cbor:"2,keyasint"`
	Context     string     `cbor:"3,keyasint"`
	Purpose     Purpose    `cbor:"4,keyasint"`
	Algorithm   algs.Name  `cbor:"5,keyasint"`
	Protection  Protection `cbor:"6,keyasint"`
	Disabled    bool       `cbor:"7,keyasint,omitempty"`
	ActiveKey   string     `cbor:"8,keyasint"` // ID of the active version
	Versions    uint32     `cbor:"9,keyasint"` // number of the newest version
	CreatedAt   int64      `cbor:"10,keyasint"`
	Description string     `cbor:"11,keyasint,omitempty"`
	// MinimumVersion blocks all use of versions with lower numbers. RotationDays is the age at which the key is rotated
	// automatically; 0 disables that.
	MinimumVersion uint32 `cbor:"12,keyasint,omitempty"`
	RotationDays   uint16 `cbor:"13,keyasint,omitempty"`
	// Adopted means that every version is an adopted key pair. It requires cluster protocol version 4.
	Adopted bool `cbor:"20,keyasint,omitempty"`
	// MinimumFloor is set if an application raised MinimumVersion; see LowestMinimum.
	MinimumFloor uint32 `cbor:"26,keyasint,omitempty" since:"5"`
	// FormerName is set if the key was set aside, alone or with its context, and is the name that it had.
	FormerName string `cbor:"27,keyasint,omitempty" since:"5"`
	// Reserved is the highest version number that a recovery has set aside; see NextNumber.
	Reserved uint32 `cbor:"40,keyasint,omitempty" since:"5"`
	// CreatedBy is the ID of the application that created the key under a signing grant, if any.
	CreatedBy string `cbor:"28,keyasint,omitempty" since:"6"`
	// DisabledByManifest means that only 'cryptoserve apply' disabled the key, so it may enable it.
	DisabledByManifest bool `cbor:"58,keyasint,omitempty" since:"9"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// LowestMinimum returns the number to which an application may lower a key's minimum version. The floor is the minimum
// from before an application raised it. Without a floor, the minimum counts as an administrator's.
func LowestMinimum(minimum, floor uint32) uint32 {
	if floor != 0 {
		minimum = min(minimum, floor)
	}
	return max(minimum, 1)
}

// DescriptionMax is the maximum length of a description, in characters.
const DescriptionMax = 256

// Validate returns an error for the first invalid field.
func (o *NamedKey) Validate() error {
	row, ok := algs.Lookup(o.Algorithm)
	switch {
	case o.Tenant == "" || o.Context == "":
		return fmt.Errorf("key %q has no tenant or context", o.Name)
	case !ValidName(o.Name):
		return fmt.Errorf("key name %q must be 1 to 128 letters, digits, dots, hyphens and underscores, and must "+
			"not start with a dot or hyphen", o.Name)
	case !ok || PurposeOf(row) == PurposeUnknown:
		return fmt.Errorf("key %s cannot use algorithm %q; choose an algorithm that supports named keys", o.Name, o.Algorithm)
	case o.Purpose != PurposeOf(row):
		return fmt.Errorf("key %s has purpose %s, but %s is for %s; omit the purpose or choose another algorithm", o.Name, o.Purpose, o.Algorithm, PurposeOf(row))
	case o.Protection != Host && o.Protection != HSM:
		return fmt.Errorf(`key %s has an invalid protection level; use "host" or "hsm"`, o.Name)
	case row.Class == algs.ClassAEAD && o.Protection != HSM:
		return fmt.Errorf("key %s is a symmetric encryption key, which must be HSM-protected; choose protection "+
			"hsm, or encrypt with a context instead", o.Name)
	case utf8.RuneCountInString(o.Description) > DescriptionMax:
		return fmt.Errorf("the description of key %s must be at most %d characters", o.Name, DescriptionMax)
	}
	return nil
}

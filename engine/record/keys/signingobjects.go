package keys

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/stamp"
)

// ObjectClass is the class of a signing object, which is a key version or a certificate as PKCS#11 sees it.
type ObjectClass uint8

// Object classes. The values are persisted.
const (
	PrivateKeyObject  ObjectClass = 1
	PublicKeyObject   ObjectClass = 2
	CertificateObject ObjectClass = 3
)

// ObjectRef identifies a signing object within a tenant.
type ObjectRef struct {
	Class ObjectClass `cbor:"1,keyasint"`
	ID    string      `cbor:"2,keyasint"` // of a key version or a certificate
}

// String returns the object ID of the API.
func (r ObjectRef) String() string {
	switch r.Class {
	case PrivateKeyObject:
		return r.ID + ".private"
	case PublicKeyObject:
		return r.ID + ".public"
	default:
		return r.ID
	}
}

// ParseObjectRef is the inverse of ObjectRef.String.
func ParseObjectRef(text string) ObjectRef {
	if id, ok := strings.CutSuffix(text, ".private"); ok {
		return ObjectRef{PrivateKeyObject, id}
	}
	if id, ok := strings.CutSuffix(text, ".public"); ok {
		return ObjectRef{PublicKeyObject, id}
	}
	return ObjectRef{CertificateObject, text}
}

// ObjectLabelMax is the maximum length of an object's label in characters, and of its ID in bytes.
const ObjectLabelMax = 255

// ObjectLabel holds CKA_LABEL and CKA_ID. Either may be empty, and neither is unique.
type ObjectLabel struct {
	Label string `cbor:"1,keyasint,omitempty"`
	ID    []byte `cbor:"2,keyasint,omitempty"`
}

// Valid reports whether the label and ID are within their limits.
func (l ObjectLabel) Valid() bool {
	return utf8.RuneCountInString(l.Label) <= ObjectLabelMax && len(l.ID) <= ObjectLabelMax
}

// Equal reports whether both values have the same label and ID.
func (l ObjectLabel) Equal(o ObjectLabel) bool { return l.Label == o.Label && bytes.Equal(l.ID, o.ID) }

// VersionObjects holds the attributes that an application gave to the two objects of a key version.
type VersionObjects struct {
	Private      ObjectLabel `cbor:"1,keyasint"`
	Public       ObjectLabel `cbor:"2,keyasint"`
	PublicHidden bool        `cbor:"3,keyasint,omitempty"` // the public key object was deleted
}

// ObjectLabel returns the stored label and ID of one of the version's objects. The defaults are the key's name and the
// random part of the version's ID.
func (v *Version) ObjectLabel(class ObjectClass) ObjectLabel {
	switch {
	case v.Objects == nil:
		return ObjectLabel{v.KeyName, v.defaultObjectID()}
	case class == PublicKeyObject:
		return v.Objects.Public
	default:
		return v.Objects.Private
	}
}

func (v *Version) defaultObjectID() []byte {
	id, _ := hex.DecodeString(v.ID[strings.LastIndexByte(v.ID, '_')+1:]) // see idPattern
	return id
}

// InheritLabels gives a new version the labels of its predecessor, but not its IDs, which pair a key with a
// certificate.
func (v *Version) InheritLabels(previous *Version) {
	if previous == nil || previous.Objects == nil {
		return
	}
	id := v.defaultObjectID()
	v.Objects = &VersionObjects{
		Private: ObjectLabel{previous.Objects.Private.Label, id},
		Public:  ObjectLabel{previous.Objects.Public.Label, id},
	}
}

// Certifiable reports whether the keys of an algorithm can have certificates and appear as signing objects.
func Certifiable(a algs.Name) bool {
	name := string(a)
	return a == algs.Ed25519 || strings.HasPrefix(name, "ECDSA-") ||
		strings.HasPrefix(name, "RSA-") && !strings.HasPrefix(name, "RSA-OAEP-")
}

// KeepsSigning reports whether the version's certification is in force, so that a request can select it after a
// rotation. A suspension and the settings of its key can still block it.
func (v *Version) KeepsSigning() bool {
	return v.Certified && !v.Withdrawn && v.DestroyAt == 0 && v.State != Compromised && v.State != Destroyed
}

// HasObjects reports whether one of the key's versions appears as signing objects. Suspending the version or disabling
// the key does not hide them, so that a client learns why it cannot sign.
func (o *NamedKey) HasObjects(v *Version) bool {
	switch {
	case !Certifiable(v.Algorithm):
		return false
	case v.ID == o.ActiveKey:
		return v.State == Active || v.State == Suspended
	default:
		return v.KeepsSigning() && !v.Shadowed && v.Number >= o.MinimumVersion
	}
}

// MaxCertificateBytes is the maximum size of Certificate.DER.
const MaxCertificateBytes = 16 << 10

// Certificate is an X.509 certificate that is stored in a context. It need not belong to a key.
type Certificate struct {
	ID      string `cbor:"1,keyasint"` // cert_<16 hex>
	Tenant  string `cbor:"2,keyasint"`
	Context string `cbor:"3,keyasint"`
	DER     []byte `cbor:"4,keyasint"`
	// KeySum and SubjectSum are the Sum of the public key, encoded like Version.Public, and of the DER subject. They
	// let searches avoid parsing DER.
	KeySum     string      `cbor:"5,keyasint"`
	SubjectSum string      `cbor:"6,keyasint"`
	Object     ObjectLabel `cbor:"7,keyasint"`
	// Follows, if set, is the ID of the key version whose private key object supplies the label and ID. Object applies
	// only once the record of that version is gone.
	Follows   string `cbor:"8,keyasint,omitempty"`
	CreatedBy string `cbor:"9,keyasint"` // ID of an application or user
	CreatedAt int64  `cbor:"10,keyasint"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"6"`
}

// Sum returns a SHA-256 digest in hexadecimal.
func Sum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

var (
	certificateID = regexp.MustCompile(`^cert_[0-9a-f]{16}$`)
	sumPattern    = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Validate returns an error if a field is invalid. It does not parse DER, because parsers change between releases.
func (c *Certificate) Validate() error {
	if !certificateID.MatchString(c.ID) || !sumPattern.MatchString(c.KeySum) || c.CreatedBy == "" ||
		len(c.DER) == 0 || len(c.DER) > MaxCertificateBytes || !c.Object.Valid() {
		return fmt.Errorf("certificate %q is invalid", c.ID)
	}
	return nil
}

// Repeats reports whether two records of one context are the same certificate under the same label and ID.
func (c *Certificate) Repeats(o *Certificate) bool {
	return bytes.Equal(c.DER, o.DER) && c.Follows == o.Follows && (c.Follows != "" || c.Object.Equal(o.Object))
}

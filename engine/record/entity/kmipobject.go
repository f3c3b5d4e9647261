package entity

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// Limits on the metadata of a KMIP object. Its material is limited like the value of a secret.
const (
	MaxObjectNames = 16
	MaxObjectLinks = 16
	// MaxObjectText is the maximum length in bytes of a name, a link, an attribute name or a revocation message.
	MaxObjectText = 512
	// MaxObjectAttributes is the maximum length of Object.Attributes, and MaxObjectAttributeBytes the maximum total size
	// of their names and values.
	MaxObjectAttributes     = 128
	MaxObjectAttributeBytes = 16 << 10

	maxObjectDigest = 64
)

// KMIPObject is the metadata of a KMIP object, which is a secret in a KMIP store. The secret's path is the object's
// unique identifier, and its only version holds the material. Times are in Unix milliseconds, and 0 means unset.
type KMIPObject struct {
	// Revision counts the writes to the object. The state machine assigns it.
	Revision uint64 `cbor:"1,keyasint,omitempty"`

	ObjectMaterial

	// State is the state that the last write recorded. Use StateAt, which also considers the dates and the destruction.
	State                ObjectState `cbor:"10,keyasint"`
	ActivationAt         int64       `cbor:"11,keyasint,omitempty"`
	DeactivationAt       int64       `cbor:"12,keyasint,omitempty"`
	ProcessStartAt       int64       `cbor:"13,keyasint,omitempty"`
	ProtectStopAt        int64       `cbor:"14,keyasint,omitempty"`
	CompromisedAt        int64       `cbor:"15,keyasint,omitempty"`
	CompromiseOccurredAt int64       `cbor:"16,keyasint,omitempty"`
	RevocationCode       uint32      `cbor:"17,keyasint,omitempty"`
	RevocationMessage    string      `cbor:"18,keyasint,omitempty"`

	// DestroyedAt is when the destruction was scheduled. Erased means that the waiting period is over and that the record
	// is a tombstone. The state machine assigns both.
	DestroyedAt int64 `cbor:"19,keyasint,omitempty"`
	Erased      bool  `cbor:"20,keyasint,omitempty"`

	UsageMask uint32 `cbor:"21,keyasint,omitempty"`
	// Sensitive and NotExtractable restrict the export of the material. AlwaysSensitive and NeverExtractable mean that
	// the restriction has applied since the object was created.
	Sensitive        bool `cbor:"22,keyasint,omitempty"`
	AlwaysSensitive  bool `cbor:"23,keyasint,omitempty"`
	NotExtractable   bool `cbor:"24,keyasint,omitempty"`
	NeverExtractable bool `cbor:"25,keyasint,omitempty"`

	// Fresh means that no client has retrieved the material yet.
	Fresh bool `cbor:"29,keyasint,omitempty"`

	// Names are unique among the objects of a store that are not destroyed, except that a public key and a private key
	// may have the same name.
	Names []ObjectName `cbor:"26,keyasint,omitempty"`
	Links []ObjectLink `cbor:"27,keyasint,omitempty"`
	// Attributes are those without a field of their own.
	Attributes []ObjectAttribute `cbor:"28,keyasint,omitempty"`
}

// ObjectMaterial describes the material of a KMIP object. It never changes.
type ObjectMaterial struct {
	Type      ObjectType      `cbor:"2,keyasint"`
	Algorithm ObjectAlgorithm `cbor:"3,keyasint,omitempty"`
	Length    uint32          `cbor:"4,keyasint,omitempty"` // in bits
	// Format is the KMIP key format type. Subtype is the certificate type, secret data type or opaque data type.
	Format  uint32 `cbor:"5,keyasint,omitempty"`
	Subtype uint32 `cbor:"6,keyasint,omitempty"`
	// Digest is the SHA-256 of the material. Administrators must not see it, because it allows guessing a password.
	Digest []byte `cbor:"7,keyasint,omitempty"`
	// Generated means that the appliance generated the material, as opposed to a client registering it.
	Generated bool `cbor:"8,keyasint,omitempty"`
	// Imported means that a user supplied the material and chose the unique identifier.
	Imported bool `cbor:"59,keyasint,omitempty" since:"6"`
}

// ObjectName is an instance of the Name attribute. Like that of a link or another attribute, its index stays the same
// when other instances are added or deleted.
type ObjectName struct {
	Index uint32 `cbor:"1,keyasint,omitempty"`
	Value string `cbor:"2,keyasint"`
	Type  uint32 `cbor:"3,keyasint,omitempty"` // KMIP name type
	// Shared exempts the name from uniqueness. It is for the placeholders that some client libraries send by default.
	Shared bool `cbor:"4,keyasint,omitempty"`
}

// ObjectLink is an instance of the Link attribute. The linked object need not exist.
type ObjectLink struct {
	Index uint32 `cbor:"1,keyasint,omitempty"`
	ID    string `cbor:"2,keyasint"`
	Type  uint32 `cbor:"3,keyasint,omitempty"` // KMIP link type
}

// ObjectAttribute is an instance of an attribute whose value only the KMIP adapter can decode.
type ObjectAttribute struct {
	Index uint32 `cbor:"1,keyasint,omitempty"`
	Name  string `cbor:"2,keyasint"`
	Value []byte `cbor:"3,keyasint"`
}

// Destroyed reports whether the object's destruction is scheduled or complete.
func (o *KMIPObject) Destroyed() bool { return o.DestroyedAt != 0 }

// StateAt returns the state that clients see at the given time.
func (o *KMIPObject) StateAt(now int64) ObjectState {
	reached := func(date int64) bool { return date != 0 && date <= now }
	switch {
	case o.Destroyed() && o.State == ObjectCompromised:
		return ObjectDestroyedCompromised
	case o.Destroyed():
		return ObjectDestroyed
	case o.State > ObjectActive, o.State == ObjectPreActive && !reached(o.ActivationAt):
		return o.State
	case reached(o.DeactivationAt):
		return ObjectDeactivated
	default:
		return ObjectActive
	}
}

// Clone returns a copy whose lists can be modified. It shares the digest and the attribute values.
func (o *KMIPObject) Clone() *KMIPObject {
	c := *o
	c.Names, c.Links, c.Attributes = slices.Clone(o.Names), slices.Clone(o.Links), slices.Clone(o.Attributes)
	return &c
}

// Tombstone returns what remains of a destroyed object after its material is erased.
func (o *KMIPObject) Tombstone() *KMIPObject {
	return &KMIPObject{
		Revision: o.Revision, ObjectMaterial: ObjectMaterial{Type: o.Type}, State: o.State, DestroyedAt: o.DestroyedAt, Erased: true,
	}
}

// ListBytes returns the total size of the names, links and attributes.
func (o *KMIPObject) ListBytes() int {
	n := o.attributeBytes()
	for _, name := range o.Names {
		n += len(name.Value)
	}
	for _, link := range o.Links {
		n += len(link.ID)
	}
	return n
}

func (o *KMIPObject) attributeBytes() (n int) {
	for _, a := range o.Attributes {
		n += len(a.Name) + len(a.Value)
	}
	return n
}

// Check returns an error that completes the sentence "the object ..." if the object cannot be stored.
func (o *KMIPObject) Check() error {
	switch {
	case o.Type == 0 || o.State < ObjectPreActive || o.State > ObjectCompromised || len(o.Digest) > maxObjectDigest:
		return errors.New("must have a valid type, state and digest")
	case len(o.Names) > MaxObjectNames || len(o.Links) > MaxObjectLinks:
		return fmt.Errorf("must have at most %d names and %d links", MaxObjectNames, MaxObjectLinks)
	case len(o.Attributes) > MaxObjectAttributes || o.attributeBytes() > MaxObjectAttributeBytes:
		return fmt.Errorf("must have at most %d other attributes with a total of %d bytes", MaxObjectAttributes, MaxObjectAttributeBytes)
	case len(o.RevocationMessage) > MaxObjectText || !utf8.ValidString(o.RevocationMessage):
		return fmt.Errorf("must have a revocation message of at most %d bytes of UTF-8 text", MaxObjectText)
	case slices.ContainsFunc(o.Names, func(n ObjectName) bool { return !validObjectText(n.Value) }),
		slices.ContainsFunc(o.Links, func(l ObjectLink) bool { return !validObjectText(l.ID) }),
		slices.ContainsFunc(o.Attributes, func(a ObjectAttribute) bool { return !validObjectText(a.Name) }):
		return fmt.Errorf("must have names, links and attribute names of 1 to %d bytes of UTF-8 text without control characters",
			MaxObjectText)
	}
	for i, name := range o.Names {
		if slices.ContainsFunc(o.Names[:i], func(n ObjectName) bool { return n.Value == name.Value }) {
			return errors.New("must not have the same name twice")
		}
	}
	return nil
}

func validObjectText(s string) bool { return s != "" && len(s) <= MaxObjectText && printable(s) }

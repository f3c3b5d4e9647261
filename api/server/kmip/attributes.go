package kmip

import (
	"strings"
	"time"

	"github.com/ovh/kmip-go"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

// access is the extent to which a client may change an attribute. Each level includes the previous ones.
type access uint8

const (
	readOnly   access = iota
	initial           // when the object is created or registered
	modifiable        // with AddAttribute and ModifyAttribute
	deletable
)

// attribute describes a KMIP attribute. Values have the Go types that the library decodes.
type attribute struct {
	name     kmip.AttributeName
	since    int32 // the first minor version that has it
	access   access
	multiple bool
	// byName omits a server-set attribute unless GetAttributes names it. PyKMIP fails on any response that has it.
	byName bool
	// get and set access an attribute that has a field in the record; get returns nil if it has no value. If get is nil,
	// the instances are in one of the record's lists; see instances.go.
	get func(kmipobjects.Object) any
	set func(*entity.KMIPObject, any) error
}

// generator describes the source of generated keys.
var generator = kmip.RNGParameters{RNGAlgorithm: kmip.RNGAlgorithmUnspecified}

// operationPolicyName is deprecated since KMIP 1.3, but clients still send it.
const operationPolicyName kmip.AttributeName = "Operation Policy Name"

// attributes lists the standard attributes that an object can have, in the order in which they are returned.
var attributes = []attribute{
	{name: kmip.AttributeNameUniqueIdentifier, get: func(o kmipobjects.Object) any { return o.ID }},
	{name: kmip.AttributeNameName, access: deletable, multiple: true},
	{
		name: kmip.AttributeNameObjectType, access: initial,
		get: func(o kmipobjects.Object) any { return kmip.ObjectType(o.Type) },
		set: typed(func(o *entity.KMIPObject, t kmip.ObjectType) error {
			if t != kmip.ObjectType(o.Type) {
				return invalidField("the Object Type attribute differs from the type of the object; omit it")
			}
			return nil
		}),
	},
	{
		name: kmip.AttributeNameCryptographicAlgorithm, access: initial,
		get: func(o kmipobjects.Object) any {
			return when(o.Algorithm != 0, kmip.CryptographicAlgorithm(o.Algorithm))
		},
		set: assign(func(o *entity.KMIPObject, a kmip.CryptographicAlgorithm) { o.Algorithm = entity.ObjectAlgorithm(a) }),
	},
	{
		name: kmip.AttributeNameCryptographicLength, access: initial,
		get: func(o kmipobjects.Object) any { return when(o.Length != 0, signed(o.Length)) },
		set: typed(func(o *entity.KMIPObject, length int32) error {
			if length < 0 {
				return invalidField("the Cryptographic Length must not be negative")
			}
			o.Length = uint32(length)
			return nil
		}),
	},
	{name: kmip.AttributeNameCryptographicParameters, access: deletable, multiple: true},
	{name: kmip.AttributeNameCryptographicDomainParameters, access: initial},
	{name: kmip.AttributeNameCertificateType, get: func(o kmipobjects.Object) any {
		return when(o.Type == entity.ObjectCertificate && o.Subtype != 0, kmip.CertificateType(o.Subtype))
	}},
	{name: kmip.AttributeNameCertificateLength, since: 1},
	{name: kmip.AttributeNameX509CertificateIdentifier, since: 1, byName: true},
	{name: kmip.AttributeNameX509CertificateSubject, since: 1, byName: true},
	{name: kmip.AttributeNameX509CertificateIssuer, since: 1, byName: true},
	{name: kmip.AttributeNameDigest, get: digest},
	{name: operationPolicyName, access: modifiable}, // stored, but only grants determine access
	{
		name: kmip.AttributeNameCryptographicUsageMask, access: initial,
		get: func(o kmipobjects.Object) any {
			return when(o.UsageMask != 0 || cryptographic(o), kmip.CryptographicUsageMask(signed(o.UsageMask)))
		},
		set: assign(func(o *entity.KMIPObject, mask kmip.CryptographicUsageMask) { o.UsageMask = unsigned(mask) }),
	},
	{name: kmip.AttributeNameLeaseTime, get: func(o kmipobjects.Object) any { return when(cryptographic(o), kmipobjects.LeaseTime) }},
	{name: kmip.AttributeNameState, get: func(o kmipobjects.Object) any {
		return when(o.Type != entity.ObjectTemplate, kmip.State(o.State))
	}},
	{name: kmip.AttributeNameInitialDate, get: func(o kmipobjects.Object) any { return date(o.CreatedAt) }},
	clientDate(kmip.AttributeNameActivationDate, func(o *entity.KMIPObject) *int64 { return &o.ActivationAt }),
	clientDate(kmip.AttributeNameProcessStartDate, func(o *entity.KMIPObject) *int64 { return &o.ProcessStartAt }),
	clientDate(kmip.AttributeNameProtectStopDate, func(o *entity.KMIPObject) *int64 { return &o.ProtectStopAt }),
	clientDate(kmip.AttributeNameDeactivationDate, func(o *entity.KMIPObject) *int64 { return &o.DeactivationAt }),
	{name: kmip.AttributeNameDestroyDate, get: func(o kmipobjects.Object) any { return date(o.DestroyedAt) }},
	{name: kmip.AttributeNameCompromiseOccurrenceDate, get: func(o kmipobjects.Object) any { return date(o.CompromiseOccurredAt) }},
	{name: kmip.AttributeNameCompromiseDate, get: func(o kmipobjects.Object) any { return date(o.CompromisedAt) }},
	{name: kmip.AttributeNameRevocationReason, byName: true, get: func(o kmipobjects.Object) any {
		return when(o.RevocationCode != 0, kmip.RevocationReason{
			RevocationReasonCode: kmip.RevocationReasonCode(o.RevocationCode), RevocationMessage: o.RevocationMessage,
		})
	}},
	{name: kmip.AttributeNameObjectGroup, access: deletable, multiple: true},
	{
		name: kmip.AttributeNameFresh, since: 1, access: initial,
		get: func(o kmipobjects.Object) any { return when(cryptographic(o), o.Fresh) },
		set: typed(func(_ *entity.KMIPObject, fresh bool) error {
			if !fresh {
				return invalidField("a new object is always fresh; omit the attribute Fresh")
			}
			return nil
		}),
	},
	{name: kmip.AttributeNameLink, access: deletable, multiple: true, byName: true},
	{name: kmip.AttributeNameApplicationSpecificInformation, access: deletable, multiple: true},
	{name: kmip.AttributeNameContactInformation, access: deletable},
	{name: kmip.AttributeNameLastChangeDate, get: func(o kmipobjects.Object) any { return date(o.UpdatedAt) }},
	{name: kmip.AttributeNameAlternativeName, since: 2, access: deletable, multiple: true},
	{name: kmip.AttributeNameKeyValuePresent, since: 2}, // only objects without material have it, which Register rejects
	{name: kmip.AttributeNameKeyValueLocation, since: 2, access: deletable, multiple: true},
	{
		name: kmip.AttributeNameOriginalCreationDate, since: 2, access: initial, byName: true,
		get: func(o kmipobjects.Object) any {
			if o.Generated {
				return date(o.CreatedAt)
			}
			return firstStored(o.KMIPObject, kmip.AttributeNameOriginalCreationDate)
		},
	},
	{
		name: kmip.AttributeNameRandomNumberGenerator, since: 3, access: initial, byName: true,
		get: func(o kmipobjects.Object) any {
			if o.Generated {
				return generator
			}
			return firstStored(o.KMIPObject, kmip.AttributeNameRandomNumberGenerator)
		},
	},
	{name: kmip.AttributeNamePKCS_12FriendlyName, since: 4, access: deletable},
	{name: kmip.AttributeNameDescription, since: 4, access: deletable},
	{name: kmip.AttributeNameComment, since: 4, access: deletable},
	{
		name: kmip.AttributeNameSensitive, since: 4, access: modifiable,
		get: func(o kmipobjects.Object) any { return o.Sensitive },
		set: assign(func(o *entity.KMIPObject, sensitive bool) { o.Sensitive = sensitive }),
	},
	{name: kmip.AttributeNameAlwaysSensitive, since: 4, byName: true, get: func(o kmipobjects.Object) any { return o.AlwaysSensitive }},
	{
		name: kmip.AttributeNameExtractable, since: 4, access: modifiable, byName: true,
		get: func(o kmipobjects.Object) any { return !o.NotExtractable },
		set: assign(func(o *entity.KMIPObject, extractable bool) { o.NotExtractable = !extractable }),
	},
	{name: kmip.AttributeNameNeverExtractable, since: 4, byName: true, get: func(o kmipobjects.Object) any { return o.NeverExtractable }},
}

// onlyByName reports whether GetAttributes returns the attribute only on request. PyKMIP also fails on the Digest of
// KMIP 1.0, which has no Key Format Type.
func (a *attribute) onlyByName(version kmip.ProtocolVersion) bool {
	return a.byName || a.name == kmip.AttributeNameDigest && version == kmip.V1_0
}

// customPrefix starts the name of a client's custom attribute.
const customPrefix = "x-"

// attributeNamed returns a standard attribute of the given version, or a custom attribute.
func attributeNamed(name kmip.AttributeName, version kmip.ProtocolVersion) (attribute, bool) {
	if strings.HasPrefix(string(name), customPrefix) {
		return attribute{name: name, access: deletable, multiple: true}, true
	}
	for _, a := range attributes {
		if a.name == name {
			return a, a.since <= version.ProtocolVersionMinor
		}
	}
	return attribute{}, false
}

// writableAttribute returns the named attribute if clients have the given access to it.
func writableAttribute(name kmip.AttributeName, version kmip.ProtocolVersion, need access) (attribute, error) {
	a, known := attributeNamed(name, version)
	switch {
	case !known:
		return a, errUnknownAttribute(name, version)
	case a.access >= need:
		return a, nil
	case need == initial:
		return a, invalidField("the attribute %q is set by the server; omit it", name)
	}
	restriction := map[access]string{
		readOnly: "is set by the server", initial: "can be set only when the object is created", modifiable: "cannot be deleted",
	}[a.access]
	return a, failure(fault.Forbidden, kmip.ResultReasonPermissionDenied, "the attribute %q %s", name, restriction)
}

func errUnknownAttribute(name kmip.AttributeName, version kmip.ProtocolVersion) error {
	return invalidField("the attribute %.64q is not supported in KMIP %s; omit it, or use a custom attribute whose name "+
		"starts with %q", name, version, customPrefix)
}

// cryptographic reports whether the object is a key, a certificate or secret data.
func cryptographic(o kmipobjects.Object) bool {
	return o.Type != entity.ObjectOpaque && o.Type != entity.ObjectTemplate
}

func digest(o kmipobjects.Object) any {
	format := kmip.KeyFormatType(o.Format)
	if format == 0 || format == kmip.KeyFormatTypeTransparentSymmetricKey {
		format = kmip.KeyFormatTypeRaw
	}
	return when(len(o.Digest) > 0 && o.Type != entity.ObjectTemplate, kmip.Digest{
		HashingAlgorithm: kmip.HashingAlgorithmSHA_256, DigestValue: o.Digest, KeyFormatType: format,
	})
}

func clientDate(name kmip.AttributeName, field func(*entity.KMIPObject) *int64) attribute {
	return attribute{
		name: name, access: modifiable,
		get: func(o kmipobjects.Object) any { return date(*field(o.KMIPObject)) },
		set: typed(func(o *entity.KMIPObject, t time.Time) (err error) {
			*field(o), err = storedDate(t)
			return err
		}),
	}
}

// date returns a stored time with KMIP's resolution, or nil if it is unset.
func date(ms int64) any { return when(ms != 0, time.Unix(ms/1000, 0)) }

// storedDate returns t in Unix milliseconds. It never returns 0, which means unset.
func storedDate(t time.Time) (int64, error) {
	const year10000 = 253_402_300_800
	if t.Unix() < 0 || t.Unix() >= year10000 {
		return 0, invalidField("a date must be in the years 1970 to 9999")
	}
	return max(t.UnixMilli(), 1), nil
}

func when[V any](present bool, value V) any {
	if !present {
		return nil
	}
	return value
}

// typed adapts a setter to the value's type, which the library chooses by the attribute's name.
func typed[V any](set func(*entity.KMIPObject, V) error) func(*entity.KMIPObject, any) error {
	return func(o *entity.KMIPObject, value any) error { return set(o, value.(V)) }
}

func assign[V any](set func(*entity.KMIPObject, V)) func(*entity.KMIPObject, any) error {
	return typed(func(o *entity.KMIPObject, value V) error {
		set(o, value)
		return nil
	})
}

// TTLV integers are signed, and the fields of the record are not.
func signed(n uint32) int32         { return int32(n) }  // #nosec G115 -- same bits
func unsigned[N ~int32](n N) uint32 { return uint32(n) } // #nosec G115 -- same bits

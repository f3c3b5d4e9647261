package entity

import (
	"fmt"
	"strings"
)

// The enumerations of KMIP objects have the values of the KMIP 1.4 specification, section 9.1.3.2.

// ObjectType is the type of a KMIP object.
type ObjectType uint32

// Object types.
const (
	ObjectCertificate  ObjectType = 1
	ObjectSymmetricKey ObjectType = 2
	ObjectPublicKey    ObjectType = 3
	ObjectPrivateKey   ObjectType = 4
	ObjectTemplate     ObjectType = 6
	ObjectSecretData   ObjectType = 7
	ObjectOpaque       ObjectType = 8
)

var objectTypeNames = map[ObjectType]string{
	ObjectCertificate: "certificate", ObjectSymmetricKey: "symmetric-key", ObjectPublicKey: "public-key",
	ObjectPrivateKey: "private-key", ObjectTemplate: "template", ObjectSecretData: "secret-data", ObjectOpaque: "opaque",
}

func (t ObjectType) String() string { return enumName(objectTypeNames, t) }

// ObjectState is the lifecycle state of a KMIP object.
type ObjectState uint32

// Object states. The first four are stored, and an object passes through them only in this order.
const (
	ObjectPreActive ObjectState = iota + 1
	ObjectActive
	ObjectDeactivated
	ObjectCompromised
	ObjectDestroyed
	ObjectDestroyedCompromised
)

var objectStateNames = map[ObjectState]string{
	ObjectPreActive: "pre-active", ObjectActive: "active", ObjectDeactivated: "deactivated",
	ObjectCompromised: "compromised", ObjectDestroyed: "destroyed", ObjectDestroyedCompromised: "destroyed-compromised",
}

func (s ObjectState) String() string { return enumName(objectStateNames, s) }

// ObjectAlgorithm is the cryptographic algorithm of a KMIP object. A registered object may have one without a constant.
type ObjectAlgorithm uint32

// Object algorithms.
const (
	ObjectDES        ObjectAlgorithm = 1
	Object3DES       ObjectAlgorithm = 2
	ObjectAES        ObjectAlgorithm = 3
	ObjectRSA        ObjectAlgorithm = 4
	ObjectECDSA      ObjectAlgorithm = 6
	ObjectHMACSHA1   ObjectAlgorithm = 7
	ObjectHMACSHA224 ObjectAlgorithm = 8
	ObjectHMACSHA256 ObjectAlgorithm = 9
	ObjectHMACSHA384 ObjectAlgorithm = 10
	ObjectHMACSHA512 ObjectAlgorithm = 11
	ObjectECDH       ObjectAlgorithm = 14
	ObjectEC         ObjectAlgorithm = 26
)

var objectAlgorithmNames = map[ObjectAlgorithm]string{
	0: "", ObjectDES: "DES", Object3DES: "3DES", ObjectAES: "AES", ObjectRSA: "RSA", ObjectECDSA: "ECDSA",
	ObjectHMACSHA1: "HMAC-SHA1", ObjectHMACSHA224: "HMAC-SHA224", ObjectHMACSHA256: "HMAC-SHA256",
	ObjectHMACSHA384: "HMAC-SHA384", ObjectHMACSHA512: "HMAC-SHA512", ObjectECDH: "ECDH", ObjectEC: "EC",
}

func (a ObjectAlgorithm) String() string { return enumName(objectAlgorithmNames, a) }

func enumName[E ~uint32](names map[E]string, e E) string {
	if name, known := names[e]; known {
		return name
	}
	return fmt.Sprintf("0x%08X", uint32(e))
}

// ObjectAlgorithmNamed returns the algorithm with the given name in any case, or 0.
func ObjectAlgorithmNamed(name string) ObjectAlgorithm {
	for a, known := range objectAlgorithmNames {
		if strings.EqualFold(name, known) {
			return a
		}
	}
	return 0
}

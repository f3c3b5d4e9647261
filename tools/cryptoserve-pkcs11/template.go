package main

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"math/bits"
	"slices"
	"unicode/utf8"
)

// maxLabelBytes limits CKA_LABEL and CKA_ID.
const maxLabelBytes = 255

// ulongBytes is the size of a CK_ULONG.
const ulongBytes = bits.UintSize / 8

// attribute is a CK_ATTRIBUTE. Its value has the host's byte order and word size.
type attribute struct {
	kind  uint64
	value []byte
}

type template []attribute

func flag(kind uint64, set bool) attribute {
	if set {
		return attribute{kind, []byte{1}}
	}
	return attribute{kind, []byte{0}}
}

// ulongs returns an attribute whose value is one CK_ULONG, or an array of them.
func ulongs(kind uint64, values ...uint64) attribute {
	a := attribute{kind: kind}
	for _, v := range values {
		if bits.UintSize == 32 {
			a.value = binary.NativeEndian.AppendUint32(a.value, uint32(v)) // #nosec G115 -- truncates only ^0
		} else {
			a.value = binary.NativeEndian.AppendUint64(a.value, v)
		}
	}
	return a
}

func (t template) get(kind uint64) (value []byte, found bool) {
	if i := slices.IndexFunc(t, func(a attribute) bool { return a.kind == kind }); i >= 0 {
		return t[i].value, true
	}
	return nil, false
}

// without returns a copy of t that lacks the given attributes.
func (t template) without(kinds ...uint64) template {
	return slices.DeleteFunc(slices.Clone(t), func(a attribute) bool { return slices.Contains(kinds, a.kind) })
}

// has reports whether t has the attribute, in any of the encodings that consumers use.
func (t template) has(a attribute) bool {
	value, found := t.get(a.kind)
	if !found || bytes.Equal(value, a.value) {
		return found
	}
	switch a.kind {
	case ckaModulus, ckaPublicExponent:
		return bytes.Equal(bytes.TrimLeft(value, "\x00"), bytes.TrimLeft(a.value, "\x00"))
	case ckaECParams:
		return bytes.Equal(value, ed25519OID) && string(a.value) == ed25519CurveName
	case ckaAllowedMechanisms:
		return sameMechanisms(value, a.value)
	case ckaSerialNumber: // Java omits the DER header
		var serial asn1.RawValue
		_, err := asn1.Unmarshal(value, &serial)
		return err == nil && bytes.Equal(serial.Bytes, a.value)
	}
	return false
}

// sameMechanisms compares two lists of mechanisms, ignoring their order and those that the module does not implement.
func sameMechanisms(a, b []byte) bool {
	if len(a)%ulongBytes != 0 || len(b)%ulongBytes != 0 {
		return false
	}

	for _, m := range mechanisms {
		if listsMechanism(a, m.kind) != listsMechanism(b, m.kind) {
			return false
		}
	}
	return true
}

func listsMechanism(list []byte, kind uint64) bool {
	wanted := ulongs(ckaAllowedMechanisms, kind).value
	for element := range slices.Chunk(list, ulongBytes) {
		if bytes.Equal(element, wanted) {
			return true
		}
	}
	return false
}

// label returns CKA_LABEL and CKA_ID. It also rejects an attribute that has two values.
func (t template) label() (label string, id []byte, _ error) {
	for _, a := range t {
		if !t.has(a) {
			return "", nil, failf(ckrTemplateInconsistent, "attribute %#x has two different values", a.kind)
		}
	}
	text, _ := t.get(ckaLabel)
	id, _ = t.get(ckaID)
	if !utf8.Valid(text) || len(text) > maxLabelBytes || len(id) > maxLabelBytes {
		return "", nil, failf(ckrAttributeValueInvalid,
			"CKA_LABEL must be UTF-8, and CKA_LABEL and CKA_ID can have at most %d bytes", maxLabelBytes)
	}
	return string(text), id, nil
}

// check rejects an attribute that the object does not have, or has with another value. The label and the ID may have
// any value, and the advisory flags either value. The code is that of a different value.
func (t template) check(object template, code uint64, advisory ...uint64) error {
	for _, a := range t {
		_, known := object.get(a.kind)
		switch {
		case a.kind == ckaLabel, a.kind == ckaID, object.has(a):
		case slices.Contains(advisory, a.kind) && len(a.value) == 1:
		case !known:
			return failf(ckrAttributeTypeInvalid, "attribute %#x is not supported for this object", a.kind)
		case code != ckrAttributeReadOnly && (a.kind == ckaClass || a.kind == ckaKeyType):
			return failf(ckrTemplateInconsistent, "the class or key type does not match the object")
		case a.kind == ckaModifiable, a.kind == ckaDestroyable:
			return failf(code, "CKA_MODIFIABLE and CKA_DESTROYABLE follow the application's grant; omit them, and "+
				"revoke its --manage-signing grant to protect its objects")
		default:
			return failf(code, "attribute %#x cannot have the requested value", a.kind)
		}
	}
	return nil
}

// requireToken rejects a session object, which is the default.
func (t template) requireToken() error {
	const message = "session objects are not supported; set CKA_TOKEN to true"
	if _, found := t.get(ckaToken); !found {
		return failf(ckrTemplateIncomplete, message)
	}
	if !t.has(flag(ckaToken, true)) {
		return failf(ckrAttributeValueInvalid, message)
	}
	return nil
}

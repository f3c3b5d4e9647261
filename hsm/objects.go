package hsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// Labels of the appliance's HSM objects. The numeric suffix is the key generation, which increases with each master key
// rotation.
const (
	LabelMaster      = profile.LabelMaster
	LabelWrapPrivate = "cs-wrap-private-1"
	LabelWrapSecret  = "cs-wrap-secret-1" // #nosec G101 -- a label, not a secret
	LabelNode        = profile.LabelNode
)

// Labels returns the labels of the appliance's HSM objects in creation order.
func Labels() []string { return labels(keySpecs) }

func labels(specs []keySpec) []string {
	out := make([]string, len(specs))
	for i, s := range specs {
		out[i] = s.label
	}
	return out
}

// attribute is a template entry. It is set when an object is created and checked when the object is loaded. want is a
// bool, uint or []byte.
type attribute struct {
	name string
	typ  uint
	want any
}

// object describes a secret, private or public key object.
type object struct {
	class      uint
	attributes []attribute
	unwrap     []attribute // CKA_UNWRAP_TEMPLATE; none if empty
}

// keySpec describes a persistent key or key pair. public is nil for a secret key.
type keySpec struct {
	label     string
	mechanism uint // key generation mechanism
	private   object
	public    *object
}

// keySpecs lists the appliance's persistent keys. Every usage attribute is set explicitly because module defaults
// differ: SoftHSM2 defaults SIGN, ENCRYPT, WRAP and UNWRAP to true and SENSITIVE to false.
var keySpecs = []keySpec{
	{
		label:     LabelMaster,
		mechanism: pkcs11.CKM_GENERIC_SECRET_KEY_GEN,
		private:   secretKey(pkcs11.CKK_GENERIC_SECRET, pkcs11.CKM_SHA256_HMAC, nil, pkcs11.CKA_SIGN),
	},
	{
		label:     LabelWrapPrivate,
		mechanism: pkcs11.CKM_AES_KEY_GEN,
		private: secretKey(pkcs11.CKK_AES, keyWrapKWP, unwrappedKeyAttributes(pkcs11.CKO_PRIVATE_KEY),
			pkcs11.CKA_WRAP, pkcs11.CKA_UNWRAP),
	},
	{
		label:     LabelWrapSecret,
		mechanism: pkcs11.CKM_AES_KEY_GEN,
		private: secretKey(pkcs11.CKK_AES, keyWrapKWP, unwrappedKeyAttributes(pkcs11.CKO_SECRET_KEY),
			pkcs11.CKA_WRAP, pkcs11.CKA_UNWRAP),
	},
	{
		label:     LabelNode,
		mechanism: pkcs11.CKM_EC_KEY_PAIR_GEN,
		private:   privateKey(pkcs11.CKK_EC, pkcs11.CKM_ECDSA, nil, pkcs11.CKA_SIGN),
		public: publicKey(pkcs11.CKK_EC, []attribute{{"CKA_EC_PARAMS", pkcs11.CKA_EC_PARAMS, oidP256}},
			pkcs11.CKA_VERIFY),
	},
}

// keyBytes is the length in bytes of every persistent secret key.
const keyBytes = 32

func secretKey(keyType, mechanism uint, unwrap []attribute, allowed ...uint) object {
	return object{class: pkcs11.CKO_SECRET_KEY, unwrap: unwrap, attributes: slices.Concat([]attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, keyType},
		{"CKA_VALUE_LEN", pkcs11.CKA_VALUE_LEN, uint(keyBytes)},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, true},
		{"CKA_WRAP_WITH_TRUSTED", pkcs11.CKA_WRAP_WITH_TRUSTED, true},
		{"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, false},
		{"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(mechanism)},
	}, usages(secretUsages, allowed...))}
}

// privateKey describes a persistent, non-extractable private key that is restricted to one mechanism.
func privateKey(keyType, mechanism uint, unwrap []attribute, allowed ...uint) object {
	return object{class: pkcs11.CKO_PRIVATE_KEY, unwrap: unwrap, attributes: slices.Concat([]attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, keyType},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, false},
		{"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, false},
		{"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(mechanism)},
	}, usages(privateUsages, allowed...))}
}

// publicKey describes the persistent public key of a key pair. parameters holds the attributes that are specific to the
// key type.
func publicKey(keyType uint, parameters []attribute, allowed ...uint) *object {
	return &object{class: pkcs11.CKO_PUBLIC_KEY, attributes: slices.Concat([]attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, keyType},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, false},
		{"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, false},
		{"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
	}, parameters, usages(publicUsages, allowed...))}
}

// unwrappedKeyAttributes returns the unwrap template of a wrapping key, which forces unwrapped keys to be
// non-extractable session objects.
func unwrappedKeyAttributes(class uint) []attribute {
	return []attribute{
		{"CKA_CLASS", pkcs11.CKA_CLASS, class},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, false},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, false},
	}
}

// Usage attributes by object class (PKCS#11 v2.40 sections 4.8 to 4.10).
var (
	secretUsages = []attribute{
		{name: "CKA_ENCRYPT", typ: pkcs11.CKA_ENCRYPT}, {name: "CKA_DECRYPT", typ: pkcs11.CKA_DECRYPT},
		{name: "CKA_SIGN", typ: pkcs11.CKA_SIGN}, {name: "CKA_VERIFY", typ: pkcs11.CKA_VERIFY},
		{name: "CKA_WRAP", typ: pkcs11.CKA_WRAP}, {name: "CKA_UNWRAP", typ: pkcs11.CKA_UNWRAP},
		{name: "CKA_DERIVE", typ: pkcs11.CKA_DERIVE},
	}
	privateUsages = []attribute{
		{name: "CKA_DECRYPT", typ: pkcs11.CKA_DECRYPT}, {name: "CKA_SIGN", typ: pkcs11.CKA_SIGN},
		{name: "CKA_SIGN_RECOVER", typ: pkcs11.CKA_SIGN_RECOVER}, {name: "CKA_UNWRAP", typ: pkcs11.CKA_UNWRAP},
		{name: "CKA_DERIVE", typ: pkcs11.CKA_DERIVE},
	}
	publicUsages = []attribute{
		{name: "CKA_ENCRYPT", typ: pkcs11.CKA_ENCRYPT}, {name: "CKA_VERIFY", typ: pkcs11.CKA_VERIFY},
		{name: "CKA_VERIFY_RECOVER", typ: pkcs11.CKA_VERIFY_RECOVER}, {name: "CKA_WRAP", typ: pkcs11.CKA_WRAP},
	}
)

// usages returns the given attributes with their values set: true for those in the allowed list, and false for the
// rest.
func usages(all []attribute, allowed ...uint) []attribute {
	out := make([]attribute, len(all))
	for i, a := range all {
		a.want = slices.Contains(allowed, a.typ)
		out[i] = a
	}
	return out
}

// template returns the template that creates the object.
func (o *object) template(label string) []*pkcs11.Attribute {
	attributes := append([]*pkcs11.Attribute{
		pkcs11.NewAttribute(pkcs11.CKA_CLASS, o.class),
		pkcs11.NewAttribute(pkcs11.CKA_LABEL, label),
		pkcs11.NewAttribute(pkcs11.CKA_ID, label),
	}, encodeAttributes(o.attributes)...)
	if len(o.unwrap) == 0 {
		return attributes
	}
	return append(attributes, p11.Nested(pkcs11.CKA_UNWRAP_TEMPLATE, encodeAttributes(o.unwrap)))
}

func encodeAttributes(rows []attribute) []*pkcs11.Attribute {
	out := make([]*pkcs11.Attribute, len(rows), len(rows)+4)
	for i, a := range rows {
		out[i] = pkcs11.NewAttribute(a.typ, a.want)
	}
	return out
}

// check reads the attributes of the HSM object h and fails if one differs from o. It skips attributes that the module's
// profile omits. The values inside CKA_UNWRAP_TEMPLATE cannot be read back, so verifyWrappingKey tests their effect
// instead.
func (o *object) check(m *profiledModule, s *session, h pkcs11.ObjectHandle, label string) error {
	rows := slices.Concat([]attribute{{"CKA_CLASS", pkcs11.CKA_CLASS, o.class}}, o.attributes,
		[]attribute{{"CKA_ID", pkcs11.CKA_ID, []byte(label)}})
	var keyType uint
	for _, a := range rows {
		if a.typ == pkcs11.CKA_KEY_TYPE {
			keyType = a.want.(uint)
		}
	}
	group := profile.Group(o.class, keyType)
	wants := map[uint][]byte{}
	var types []uint
	for _, a := range rows {
		want, sent := m.profile.Adapt(group, pkcs11.NewAttribute(a.typ, a.want))
		if sent && m.profile.CanRead(group, a.typ) {
			wants[a.typ] = want.Value
			types = append(types, a.typ)
		}
	}
	values, err := m.readAttributes(s.handle, h, group, types)
	if err != nil {
		return attributeError(label, err)
	}
	for _, a := range rows {
		want, compared := wants[a.typ]
		switch got := values[a.typ]; {
		case !compared, sameValue(want, got), predatesProfile(m.profile, a, got):
		case a.typ == pkcs11.CKA_VALUE_LEN && attributeEquals(attribute{want: uint(0)}, got) && wasUnwrapped(m, s, h):
		case a.typ == pkcs11.CKA_ID && bytes.HasPrefix(got, []byte(label+tagSeparator)):
		default:
			return attributeError(label, &attributeProblem{
				group: group, attribute: a.typ, forbidsUsage: forbidsUsage(a.typ, want), text: "the wrong " + a.name,
			})
		}
	}
	if len(o.unwrap) == 0 {
		return nil
	}
	const nested = pkcs11.CKA_UNWRAP_TEMPLATE
	if values, err = m.readAttributes(s.handle, h, group, []uint{nested}); err != nil {
		return attributeError(label, err)
	}
	if err := sameShape(o.unwrap, values[nested]); err != nil {
		text := "the wrong CKA_UNWRAP_TEMPLATE (" + err.Error() + ")"
		return attributeError(label, &attributeProblem{group: group, attribute: nested, text: text})
	}
	return nil
}

// predatesProfile reports whether got, which differs from the value that profile p requires for a, is the value in a
// key that was created before the profile set exportable or hmac_key_gen, or before login was disabled. Such a key may
// protect data and stays usable.
func predatesProfile(p *Profile, a attribute, got []byte) bool {
	switch a.typ {
	case pkcs11.CKA_EXTRACTABLE:
		return p.Exportable && a.want == true
	case pkcs11.CKA_PRIVATE:
		return p.PublicObjects
	case pkcs11.CKA_KEY_TYPE:
		return p.HMACKeyGen != 0 && attributeEquals(a, got)
	default:
		return false
	}
}

// wasUnwrapped reports whether a key was unwrapped rather than generated in this HSM, that is, whether CKA_LOCAL is
// false.
//
// SoftHSM2 reports CKA_VALUE_LEN as zero for such a key and does not allow setting it in C_UnwrapKey. Skipping the
// length check is safe, because the key's check value was verified when the key was received.
func wasUnwrapped(m p11.Module, s *session, h pkcs11.ObjectHandle) bool {
	local, err := readAttribute(m, s, h, pkcs11.CKA_LOCAL)
	return err == nil && attributeEquals(attribute{want: false}, local)
}

// attributeError converts an attributeProblem to an error that names the object. Any other error indicates an HSM
// failure and is returned unchanged.
func attributeError(label string, err error) error {
	const op = "hsm.check"
	switch problem, ok := errors.AsType[*attributeProblem](err); {
	case !ok:
		return err
	case problem.unreadable:
		return fault.Wrap(fault.Conflict, op, "HSM object "+label+" cannot be checked: "+describe(err), explainedError{err})
	default:
		return fault.Wrap(fault.Conflict, op, "HSM object "+label+" cannot be used because it has "+problem.text+
			"; it was modified or was not created by the appliance, or the HSM needs another profile (see "+
			"'cryptoserved hsm probe --config FILE')", explainedError{err})
	}
}

func readAttribute(m p11.Module, s *session, h pkcs11.ObjectHandle, typ uint) ([]byte, error) {
	got, err := m.GetAttributeValue(s.handle, h, []*pkcs11.Attribute{pkcs11.NewAttribute(typ, nil)})
	if err != nil {
		return nil, err
	}
	if len(got) != 1 {
		return nil, errors.New("the HSM returned no attribute value")
	}
	return got[0].Value, nil
}

func attributeEquals(a attribute, got []byte) bool {
	return sameValue(pkcs11.NewAttribute(a.typ, a.want).Value, got)
}

// sameValue compares two attribute values, treating any nonzero single byte as CK_TRUE.
func sameValue(want, got []byte) bool {
	if len(want) == 1 && len(got) == 1 {
		return (want[0] != 0) == (got[0] != 0)
	}
	return bytes.Equal(want, got)
}

// sameShape compares the attribute types and lengths in a nested template, ignoring order.
func sameShape(want []attribute, got []byte) error {
	rows, err := p11.ParseNestedShape(got)
	if err != nil {
		return err
	}
	if len(rows) != len(want) {
		return fmt.Errorf("template has %d attributes, expected %d", len(rows), len(want))
	}
	for _, a := range encodeAttributes(want) {
		if !slices.Contains(rows, p11.NestedShape{Type: a.Type, Length: uint(len(a.Value))}) {
			return fmt.Errorf("template lacks attribute 0x%X", a.Type)
		}
	}
	return nil
}

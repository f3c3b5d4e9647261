package hsm

import (
	"encoding/binary"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// profiledModule wraps a PKCS#11 module and adapts standard PKCS#11 v3.1 templates and mechanism numbers to the
// vendor's deviations, as described by the profile.
type profiledModule struct {
	p11.Module
	profile *Profile
	tag     func() string // returns the cluster ID for new objects; nil or "" means none
}

// template adapts a template to the profile. class and keyType apply if the template does not set them.
func (m *profiledModule) template(class, keyType uint, template []*pkcs11.Attribute) []*pkcs11.Attribute {
	for _, a := range template {
		if len(a.Value) != 8 {
			continue
		}
		switch a.Type {
		case pkcs11.CKA_CLASS:
			class = uint(binary.NativeEndian.Uint64(a.Value))
		case pkcs11.CKA_KEY_TYPE:
			keyType = uint(binary.NativeEndian.Uint64(a.Value))
		}
	}
	fitted := make([]*pkcs11.Attribute, 0, len(template))
	for _, a := range template {
		if f, ok := m.profile.Adapt(profile.Group(class, keyType), a); ok {
			fitted = append(fitted, m.tagged(f))
		}
	}
	return fitted
}

// mechanism translates a standard mechanism to the module's mechanism number.
func (m *profiledModule) mechanism(how p11.Mechanism) p11.Mechanism {
	how.Type = m.profile.Mechanism(how.Type)
	return how
}

func (m *profiledModule) GenerateKey(s pkcs11.SessionHandle, how p11.Mechanism, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	keyType := uint(pkcs11.CKK_GENERIC_SECRET)
	if how.Type == pkcs11.CKM_AES_KEY_GEN {
		keyType = pkcs11.CKK_AES
	}
	return m.Module.GenerateKey(s, m.mechanism(how), m.template(pkcs11.CKO_SECRET_KEY, keyType, a))
}

func (m *profiledModule) GenerateKeyPair(s pkcs11.SessionHandle, how p11.Mechanism, public, private []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, pkcs11.ObjectHandle, error) {
	return m.Module.GenerateKeyPair(s, how, m.template(pkcs11.CKO_PUBLIC_KEY, 0, public), m.template(pkcs11.CKO_PRIVATE_KEY, 0, private))
}

func (m *profiledModule) CreateObject(s pkcs11.SessionHandle, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	return m.Module.CreateObject(s, m.template(0, 0, a))
}

func (m *profiledModule) WrapKey(s pkcs11.SessionHandle, how p11.Mechanism, wrapping, key pkcs11.ObjectHandle) ([]byte, error) {
	return m.Module.WrapKey(s, m.mechanism(how), wrapping, key)
}

func (m *profiledModule) UnwrapKey(s pkcs11.SessionHandle, how p11.Mechanism, unwrapping pkcs11.ObjectHandle, wrapped []byte,
	a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	return m.Module.UnwrapKey(s, m.mechanism(how), unwrapping, wrapped, m.template(0, 0, a))
}

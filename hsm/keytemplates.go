package hsm

import (
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
)

// generateSessionKey generates a key or key pair as PKCS#11 session objects. It returns the handle of the secret or
// private key and, for a key pair, the handle of the public key.
func (t *Token) generateSessionKey(s *session, k *keyKind) (made, public pkcs11.ObjectHandle, err error) {
	mechanism := p11.Mechanism{Type: k.generate}
	template := k.extractableTemplate(k.usages, k.mechanisms()...)
	if !k.isKeyPair() {
		made, err = t.module.GenerateKey(s.handle, mechanism,
			append(template, pkcs11.NewAttribute(pkcs11.CKA_VALUE_LEN, k.bits/8)))
		return made, 0, err
	}
	publicTemplate := encodeAttributes(slices.Concat([]attribute{
		{"CKA_CLASS", pkcs11.CKA_CLASS, uint(pkcs11.CKO_PUBLIC_KEY)},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, false},
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, k.keyType}, // openCryptoki requires it in both templates
	}, k.publicParameters(), usages(publicUsages, k.public)))
	module := t.module
	if k == kcvPairKind { // it carries only zeros
		module = module.unchecked()
	}
	public, made, err = module.GenerateKeyPair(s.handle, mechanism, publicTemplate, template)
	return made, public, err
}

// publicParameters returns the attributes of a public template that are specific to the key type.
func (k *keyKind) publicParameters() []attribute {
	if k.hasRawPublicKey() {
		return k.parameters
	}
	if k.curve != nil {
		return []attribute{{"CKA_EC_PARAMS", pkcs11.CKA_EC_PARAMS, k.curve.oid}}
	}
	return []attribute{
		{"CKA_MODULUS_BITS", pkcs11.CKA_MODULUS_BITS, k.bits},
		{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(rsaExponent).Bytes()},
	}
}

// rsaExponent is the public exponent of generated RSA keys. FIPS 186-5 section 5.1 requires an odd exponent above 2^16.
const rsaExponent = 65537

// residentObject describes the secret or private key object of a resident key. The description is valid for
// C_UnwrapKey: it has no CKA_VALUE_LEN, and CKA_MODIFIABLE comes last (see legacyObject).
func (t *Token) residentObject(k *keyKind) object {
	return object{class: k.class, attributes: slices.Concat(usages(k.allUsages(), k.usages...), []attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, k.keyType},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, t.module.profile.Exportable},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(k.mechanisms()...)},
		{"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
		{"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, false},
	})}
}

// residentSpec describes how to generate a resident key of kind k. A key pair keeps its public key object, which vendor
// utilities expect.
func (t *Token) residentSpec(k *keyKind, label string) *keySpec {
	sp := &keySpec{label: label, mechanism: k.generate, private: t.residentObject(k)}
	if k.isKeyPair() {
		sp.public = publicKey(k.keyType, k.publicParameters(), k.public)
	} else {
		sp.private.attributes = append(sp.private.attributes,
			attribute{"CKA_VALUE_LEN", pkcs11.CKA_VALUE_LEN, k.bits / 8})
	}
	return sp
}

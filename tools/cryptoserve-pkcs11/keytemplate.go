package main

import (
	"slices"

	"cryptoserve/api/wire"
)

// advisoryKeyFlags may have either value in the templates of a new key pair, because consumers set them by default.
// The objects report the actual values. See requireToken and requireSigning for the limits on a private key.
var advisoryKeyFlags = []uint64{
	ckaToken, ckaPrivate, ckaEncrypt, ckaDecrypt, ckaWrap, ckaUnwrap, ckaDerive, ckaSignRecover, ckaVerify,
	ckaVerifyRecover, ckaWrapWithTrusted,
}

// unstoredKeyAttributes may have any value, and a key reports them as empty. The subject is only descriptive, and the
// templates restrict operations that no key performs.
var unstoredKeyAttributes = []uint64{ckaSubject, ckaWrapTemplate, ckaUnwrapTemplate, ckaDeriveTemplate}

// requireSigning rejects a private key that is meant only for decryption or derivation. Its public key would encrypt
// data that can never be decrypted.
func (t template) requireSigning() error {
	requested := func(kind uint64) bool {
		_, found := t.get(kind)
		return found && !t.has(flag(kind, false))
	}

	otherUsage := slices.ContainsFunc([]uint64{ckaDecrypt, ckaUnwrap, ckaDerive}, requested)
	if otherUsage && !requested(ckaSign) {
		return failf(ckrAttributeValueInvalid,
			"the module's keys only sign, and cannot decrypt, unwrap or derive; for a signing key, set CKA_SIGN to true")
	}
	return nil
}

// requestedAlgorithm returns the first algorithm with the requested size and mechanisms.
func requestedAlgorithm(generator uint64, public, private template) (*algorithm, error) {
	kind := uint64(ckaECParams)
	code := uint64(ckrCurveNotSupported)
	if generator == ckmRSAKeyPairGen {
		kind = ckaModulusBits
		code = ckrKeySizeRange
	}
	value, found := public.get(kind)
	if !found {
		return nil, failf(ckrTemplateIncomplete, "the public key's template needs CKA_MODULUS_BITS or CKA_EC_PARAMS")
	}

	var sized []algorithm
	for _, a := range algorithms {
		if a.generator == generator && (template{a.size}).has(attribute{kind, value}) {
			sized = append(sized, a)
		}
	}
	if len(sized) == 0 {
		return nil, failf(code, "the key must be RSA-2048, RSA-3072, RSA-4096, P-256, P-384, P-521 or Ed25519")
	}

	restriction, _ := private.get(ckaAllowedMechanisms)
	for _, a := range sized {
		allowed := ulongs(ckaAllowedMechanisms, a.allowedMechanisms("")...)
		if len(restriction) == 0 || private.has(allowed) {
			return &a, nil
		}
	}
	return nil, failf(ckrAttributeValueInvalid, "the appliance cannot enforce this CKA_ALLOWED_MECHANISMS; list the plain, "+
		"SHA-256, SHA-384 and SHA-512 mechanisms of ECDSA or of an RSA padding, or CKM_EDDSA, or omit the attribute")
}

// keyLabel checks the template of a new key, and returns its label and ID.
func keyLabel(t template, class string, a *algorithm) (*wire.ObjectLabel, error) {
	label, id, err := t.label()
	if err != nil {
		return nil, err
	}

	key := keyAttributes(&wire.SigningObject{Class: class, Modifiable: true}, a)
	if a.keyType == ckkRSA {
		key = append(key, attribute{ckaPublicExponent, []byte{1, 0, 1}})
	}

	// The private key's mechanisms have selected the algorithm, and a public key performs no operation.
	t = t.without(ckaAllowedMechanisms)
	t = t.without(unstoredKeyAttributes...)
	return &wire.ObjectLabel{Label: label, ID: id}, t.check(key, ckrAttributeValueInvalid, advisoryKeyFlags...)
}

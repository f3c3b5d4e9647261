package main

import (
	"bytes"
	"testing"

	"github.com/miekg/pkcs11"
)

func allow(kinds ...uint64) []any {
	return []any{pkcs11.CKA_ALLOWED_MECHANISMS, ulongs(0, kinds...).value}
}

func TestPrivateKeyTemplates(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.login()
	generate := func(private []any) error {
		private = append(private, pkcs11.CKA_TOKEN, true)
		generator := mech(pkcs11.CKM_EC_KEY_PAIR_GEN, nil)
		_, _, err := k.GenerateKeyPair(k.session, generator, attrs(pkcs11.CKA_EC_PARAMS, p256), attrs(private...))
		return err
	}

	for name, private := range map[string][]any{
		"decrypt":        {pkcs11.CKA_DECRYPT, true},
		"nonzero flag":   {pkcs11.CKA_DECRYPT, "\xff"},
		"unwrap":         {pkcs11.CKA_UNWRAP, true},
		"derive":         {pkcs11.CKA_DERIVE, true},
		"no signing":     {pkcs11.CKA_SIGN, false},
		"unmodifiable":   {pkcs11.CKA_MODIFIABLE, false},
		"undestroyable":  {pkcs11.CKA_DESTROYABLE, false},
		"only ECDH":      allow(pkcs11.CKM_ECDH1_DERIVE),
		"only one hash":  allow(ckmSHA256ECDSA),
		"truncated list": {pkcs11.CKA_ALLOWED_MECHANISMS, "x"},
	} {
		if err := generate(private); code(err) != pkcs11.CKR_ATTRIBUTE_VALUE_INVALID {
			t.Errorf("%s: got %v, want CKR_ATTRIBUTE_VALUE_INVALID", name, err)
		}
	}
	k.wantFound(nil)
	s.wantLog("keys only sign")

	for name, private := range map[string][]any{
		"no usage":         nil,
		"denied usage":     {pkcs11.CKA_DECRYPT, false, pkcs11.CKA_UNWRAP, false, pkcs11.CKA_DERIVE, false},
		"every usage":      {pkcs11.CKA_SIGN, true, pkcs11.CKA_DECRYPT, true, pkcs11.CKA_DERIVE, true},
		"any wrapping":     {pkcs11.CKA_WRAP_WITH_TRUSTED, false},
		"trusted wrapping": {pkcs11.CKA_WRAP_WITH_TRUSTED, true, pkcs11.CKA_COPYABLE, false},
		"unwrap template":  {pkcs11.CKA_UNWRAP_TEMPLATE, make([]byte, 3*ulongBytes)},
		"empty list":       allow(),
		"longer list":      allow(ckmSHA512ECDSA, ckmSHA384ECDSA, ckmSHA256ECDSA, pkcs11.CKM_ECDSA_SHA1, ckmECDSA),
	} {
		if err := generate(private); err != nil {
			t.Errorf("%s: got %v, want a key", name, err)
		}
	}
}

func TestAllowedMechanismsSelectPadding(t *testing.T) {
	k := newSite(t, releaseLibrary, "").login()
	for denied, allowed := range map[uint][]uint64{
		ckmSHA256RSA: {ckmPSS, ckmSHA256PSS, ckmSHA384PSS, ckmSHA512PSS},
		ckmSHA256PSS: {ckmRSA, ckmSHA256RSA, ckmSHA384RSA, ckmSHA512RSA},
	} {
		_, key, err := k.generate(ckmRSAKeyPairGen, []any{pkcs11.CKA_MODULUS_BITS, 2048}, allow(allowed...)...)
		noError(t, err)

		if got := k.read(key, pkcs11.CKA_ALLOWED_MECHANISMS); !bytes.Equal(got, ulongs(0, allowed...).value) {
			t.Errorf("the key allows %x, want %x", got, allowed)
		}
		wantCode(t, k.SignInit(k.session, mech(denied, nil), key), pkcs11.CKR_MECHANISM_INVALID)
	}
}

func TestKeysAcceptSubject(t *testing.T) {
	k := newSite(t, releaseLibrary, "").login()
	c := certificate("test")
	public := []any{pkcs11.CKA_EC_PARAMS, p256, pkcs11.CKA_SUBJECT, c.RawSubject}
	_, key, err := k.generate(ckmECKeyPairGen, public, pkcs11.CKA_SUBJECT, c.RawSubject)
	noError(t, err)

	change := attrs(pkcs11.CKA_LABEL, "nickname", pkcs11.CKA_SUBJECT, certificate("other").RawSubject)
	noError(t, k.SetAttributeValue(k.session, key, change))
	k.wantFound([]pkcs11.ObjectHandle{key}, pkcs11.CKA_LABEL, "nickname")

	stored := must(k.store(c.Raw))
	wantCode(t, k.SetAttributeValue(k.session, stored, change), pkcs11.CKR_ATTRIBUTE_READ_ONLY)
}

package main

import (
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/softhsm/softhsmtest"
)

func softHSM(t *testing.T) *token {
	library, store := softhsmtest.New(t)
	softhsmtest.Setenv(t, store.Env())
	k := &token{Ctx: load(t, library), t: t}
	noError(t, k.Initialize())
	noError(t, k.InitToken(must(k.GetSlotList(true))[0], testPIN, "general"))
	k.slot = must(k.GetSlotList(true))[0]
	k.session = must(k.OpenSession(k.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION))
	noError(t, k.Login(k.session, pkcs11.CKU_SO, testPIN))
	noError(t, k.InitPIN(k.session, testPIN))
	noError(t, k.Logout(k.session))
	noError(t, k.Login(k.session, pkcs11.CKU_USER, testPIN))
	return k
}

// wrongCalls makes the same calls on any token, and returns their codes by name.
func wrongCalls(k *token) map[string]pkcs11.Error {
	codes := map[string]pkcs11.Error{}
	try := func(name string, err error) { codes[name] = code(err) }
	second := func(_ any, err error) error { return err }
	third := func(_, _ any, err error) error { return err }
	const stale = 0x7fff
	s, digest, ecdsa := k.session, make([]byte, 32), mech(pkcs11.CKM_ECDSA, nil)
	curve, c := []any{pkcs11.CKA_EC_PARAMS, p256}, certificate("test")
	public, key := k.ecKey()
	_, rsaKey, err := k.generate(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, []any{pkcs11.CKA_MODULUS_BITS, 2048})
	noError(k.t, err)
	fresh := func(flags uint) *token {
		other := *k
		other.session = must(k.OpenSession(k.slot, pkcs11.CKF_SERIAL_SESSION|flags))
		return &other
	}
	signInit := func(m []*pkcs11.Mechanism, key pkcs11.ObjectHandle) error {
		return k.SignInit(fresh(0).session, m, key)
	}
	pss := func(hash, mgf, salt uint) []*pkcs11.Mechanism {
		return mech(pkcs11.CKM_SHA256_RSA_PKCS_PSS, pkcs11.NewPSSParams(hash, mgf, salt))
	}

	try("initialize twice", k.Initialize())
	try("unknown slot", second(k.GetTokenInfo(stale)))
	try("session on an unknown slot", second(k.OpenSession(stale, pkcs11.CKF_SERIAL_SESSION)))
	try("parallel session", second(k.OpenSession(k.slot, 0)))
	try("unknown session", k.CloseSession(stale))
	try("unknown mechanism", second(k.GetMechanismInfo(k.slot, mech(stale, nil))))
	try("second login", k.Login(s, pkcs11.CKU_USER, testPIN))
	try("context-specific login", k.Login(s, pkcs11.CKU_CONTEXT_SPECIFIC, testPIN))
	try("operation state", second(k.GetOperationState(s)))

	try("find without init", third(k.FindObjects(s, 1)))
	try("final without init", k.FindObjectsFinal(s))
	noError(k.t, k.FindObjectsInit(s, nil))
	try("second search", k.FindObjectsInit(s, nil))
	noError(k.t, k.FindObjectsFinal(s))
	try("read an unknown object", second(k.GetAttributeValue(s, stale, attrs(pkcs11.CKA_ID, nil))))
	try("read an unknown attribute", second(k.GetAttributeValue(s, key, attrs(pkcs11.CKA_ISSUER, nil))))
	try("read an EC private key", second(k.GetAttributeValue(s, key, attrs(pkcs11.CKA_VALUE, nil))))
	try("read an RSA prime", second(k.GetAttributeValue(s, rsaKey, attrs(pkcs11.CKA_PRIME_1, nil))))
	try("change the class", k.SetAttributeValue(s, key, attrs(pkcs11.CKA_CLASS, pkcs11.CKO_DATA)))
	try("make a key extractable", k.SetAttributeValue(s, key, attrs(pkcs11.CKA_EXTRACTABLE, true)))
	try("set an unknown attribute", k.SetAttributeValue(s, key, attrs(stale, "x")))
	try("destroy an unknown object", k.DestroyObject(s, stale))
	try("create without a class", second(k.CreateObject(s, attrs(pkcs11.CKA_TOKEN, true))))
	try("create with an unknown attribute", second(k.store(c.Raw, pkcs11.CKA_SUBJECT, c.RawSubject, stale, "x")))
	try("copy", second(k.CopyObject(s, key, attrs(pkcs11.CKA_LABEL, "copy"))))

	try("generate with a signing mechanism", third(k.generate(pkcs11.CKM_ECDSA, curve)))
	try("generate without a curve", third(k.generate(pkcs11.CKM_EC_KEY_PAIR_GEN, nil)))
	try("generate without a size", third(k.generate(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, nil)))
	try("generate another key type",
		third(k.generate(pkcs11.CKM_EC_KEY_PAIR_GEN, curve, pkcs11.CKA_KEY_TYPE, pkcs11.CKK_RSA)))
	readOnly := fresh(0)
	try("read-only generate", third(readOnly.generate(pkcs11.CKM_EC_KEY_PAIR_GEN, curve)))
	try("read-only create", second(readOnly.store(c.Raw)))
	try("read-only set", k.SetAttributeValue(readOnly.session, key, attrs(pkcs11.CKA_ID, "x")))
	try("read-only destroy", k.DestroyObject(readOnly.session, key))

	try("sign without init", second(k.Sign(s, digest)))
	try("update without init", k.SignUpdate(s, digest))
	try("sign final without init", second(k.SignFinal(s)))
	try("sign with an unknown key", signInit(ecdsa, stale))
	try("sign with a public key", signInit(ecdsa, public))
	try("sign with an unknown mechanism", signInit(mech(stale, nil), key))
	try("sign with another key type", signInit(mech(pkcs11.CKM_RSA_PKCS, nil), key))
	try("PSS without parameters", signInit(mech(pkcs11.CKM_RSA_PKCS_PSS, nil), rsaKey))
	try("PSS with another hash", signInit(pss(pkcs11.CKM_SHA384, pkcs11.CKG_MGF1_SHA384, 48), rsaKey))
	try("PSS with a long salt", signInit(pss(pkcs11.CKM_SHA256, pkcs11.CKG_MGF1_SHA256, 222), rsaKey))
	try("RSA without a DigestInfo", second(k.sign(mech(pkcs11.CKM_RSA_PKCS, nil), rsaKey, digest)))
	try("ECDSA with SHA-1", second(k.sign(ecdsa, key, digest[:20])))
	noError(k.t, k.SignInit(s, ecdsa, key))
	try("second operation", k.SignInit(s, ecdsa, key))
	try("digest in parts", k.SignUpdate(s, digest))
	try("decrypt", k.DecryptInit(fresh(0).session, mech(pkcs11.CKM_AES_CBC, nil), stale))

	noError(k.t, k.DestroyObject(s, public))
	try("destroy twice", k.DestroyObject(s, public))
	noError(k.t, k.Logout(s))
	try("second logout", k.Logout(s))
	try("wrong PIN", k.Login(s, pkcs11.CKU_USER, "wrong"))
	try("unknown user type", k.Login(s, 9, testPIN))
	try("generate without login", third(fresh(pkcs11.CKF_RW_SESSION).generate(pkcs11.CKM_EC_KEY_PAIR_GEN, curve)))
	try("sign without login", signInit(ecdsa, key))
	try("read without login", second(k.GetAttributeValue(s, key, attrs(pkcs11.CKA_ID, nil))))
	noError(k.t, k.CloseAllSessions(k.slot))
	try("closed session", second(k.GetSessionInfo(s)))
	noError(k.t, k.Finalize())
	try("finalize twice", k.Finalize())
	try("after finalization", second(k.GetSlotList(true)))
	return codes
}

// differences lists the module's code where it deliberately differs from SoftHSM2's.
var differences = map[string]pkcs11.Error{
	// The module has fewer features.
	"copy":                     pkcs11.CKR_ACTION_PROHIBITED,
	"decrypt":                  pkcs11.CKR_FUNCTION_NOT_SUPPORTED,
	"PSS with a long salt":     pkcs11.CKR_MECHANISM_PARAM_INVALID,
	"RSA without a DigestInfo": pkcs11.CKR_DATA_INVALID,
	"ECDSA with SHA-1":         pkcs11.CKR_DATA_LEN_RANGE,
	// The module collects the parts of any input.
	"digest in parts": pkcs11.CKR_OK,
	// The module returns the code of the specification.
	"sign with an unknown key":   pkcs11.CKR_KEY_HANDLE_INVALID,
	"sign with another key type": pkcs11.CKR_KEY_TYPE_INCONSISTENT,
	"sign without login":         pkcs11.CKR_USER_NOT_LOGGED_IN,
	"PSS without parameters":     pkcs11.CKR_MECHANISM_PARAM_INVALID,
	"PSS with another hash":      pkcs11.CKR_MECHANISM_PARAM_INVALID,
	"second logout":              pkcs11.CKR_USER_NOT_LOGGED_IN,
}

func TestReturnCodesMatchSoftHSM(t *testing.T) {
	ours := wrongCalls(newSite(t, releaseLibrary, "").login())
	for name, theirs := range wrongCalls(softHSM(t)) {
		want, differs := differences[name]
		if !differs {
			want = theirs
		}
		if ours[name] != want {
			t.Errorf("%s: got %v, want %v", name, ours[name], want)
		} else if differs && want == theirs {
			t.Logf("%s: this version of SoftHSM2 does not differ", name)
		}
	}
}

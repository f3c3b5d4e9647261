package hsmtest

import (
	"slices"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm"
	"cryptoserve/hsm/internal/p11"
)

// Preload stores a known 32-byte master key in a derive-only HSM, simulating a copy made with a vendor utility.
func Preload(tb testing.TB, c hsm.Config, key []byte) {
	tb.Helper()
	report, err := hsm.Probe(tb.Context(), c)
	if err != nil {
		tb.Fatal(err)
	}
	omit := report.Verdict.Profile.Omit
	template := []*pkcs11.Attribute{
		attr(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), attr(pkcs11.CKA_LABEL, hsm.LabelMaster), attr(pkcs11.CKA_VALUE, key),
		attr(pkcs11.CKA_SENSITIVE, true), attr(pkcs11.CKA_EXTRACTABLE, false), attr(pkcs11.CKA_TOKEN, true), attr(pkcs11.CKA_SIGN, true),
	}
	for _, a := range []struct {
		name string
		typ  uint
		want any
	}{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET}, {"CKA_ID", pkcs11.CKA_ID, hsm.LabelMaster},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true}, {"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, false}, {"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(pkcs11.CKM_SHA256_HMAC)},
		{"CKA_ENCRYPT", pkcs11.CKA_ENCRYPT, false}, {"CKA_DECRYPT", pkcs11.CKA_DECRYPT, false}, {"CKA_VERIFY", pkcs11.CKA_VERIFY, false},
		{"CKA_WRAP", pkcs11.CKA_WRAP, false}, {"CKA_UNWRAP", pkcs11.CKA_UNWRAP, false}, {"CKA_DERIVE", pkcs11.CKA_DERIVE, false},
	} {
		if !slices.Contains(omit["all"], a.name) && !slices.Contains(omit["hmac"], a.name) {
			template = append(template, attr(a.typ, a.want))
		}
	}
	r := openRaw(tb, c)
	if _, err := r.m.CreateObject(r.s, template); err != nil {
		tb.Fatal(err)
	}
}

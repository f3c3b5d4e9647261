package hsmtest

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm"
)

// AddUnrelatedKeys stores n HMAC keys in the HSM, as another application on the same partition would.
func AddUnrelatedKeys(tb testing.TB, c hsm.Config, n int) {
	tb.Helper()
	r := openRaw(tb, c)
	for i := range n {
		_, err := r.m.CreateObject(r.s, []*pkcs11.Attribute{
			attr(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), attr(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET),
			attr(pkcs11.CKA_TOKEN, true), attr(pkcs11.CKA_SIGN, true), attr(pkcs11.CKA_LABEL, fmt.Sprint("other-", i)),
			attr(pkcs11.CKA_VALUE, []byte(rand.Text())),
		})
		if err != nil {
			tb.Fatal(err)
		}
	}
}

package main

import (
	"bytes"
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/miekg/pkcs11"
)

func (k *token) wantFound(want []pkcs11.ObjectHandle, pairs ...any) {
	k.t.Helper()
	if found := k.find(pairs...); !slices.Equal(found, want) {
		k.t.Errorf("the search for %v found %v, want %v", pairs, found, want)
	}
}

func TestTokenFileOnlyListsPublicObjects(t *testing.T) {
	s := newSite(t, releaseLibrary, "token_file: token")
	s.write("token", testPIN+"\n")
	noError(t, os.Chmod(s.path("token"), 0o640))

	k := s.login()
	der := certificate("test").Raw
	public, key := k.ecKey(pkcs11.CKA_ID, "1")
	stored := must(k.store(der, pkcs11.CKA_ID, "1"))
	noError(t, k.Logout(k.session))

	// A later helper may lack the privileges to read the file.
	noError(t, os.Remove(s.path("token")))
	s.killHelpers()

	k.wantFound([]pkcs11.ObjectHandle{public, stored})
	k.wantFound([]pkcs11.ObjectHandle{stored}, pkcs11.CKA_ID, "1")
	k.wantFound(nil, pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY)
	k.wantFound(nil, pkcs11.CKA_PRIVATE, true)
	k.wantFound(nil, pkcs11.CKA_SIGN, true)
	if !bytes.Equal(k.read(stored, pkcs11.CKA_VALUE), der) {
		t.Error("the certificate differs from the stored one")
	}
	if state := must(k.GetSessionInfo(k.session)).State; state != pkcs11.CKS_RW_PUBLIC_SESSION {
		t.Errorf("the session state is %d, want a public session", state)
	}

	_, err := k.GetAttributeValue(k.session, key, attrs(pkcs11.CKA_ID, nil))
	wantCode(t, err, pkcs11.CKR_OBJECT_HANDLE_INVALID)
	_, err = k.store(der)
	wantCode(t, err, pkcs11.CKR_USER_NOT_LOGGED_IN)
	_, _, err = k.generate(pkcs11.CKM_EC_KEY_PAIR_GEN, []any{pkcs11.CKA_EC_PARAMS, p256})
	wantCode(t, err, pkcs11.CKR_USER_NOT_LOGGED_IN)
	wantCode(t, k.signECDSA(key), pkcs11.CKR_USER_NOT_LOGGED_IN)
	wantCode(t, k.SetAttributeValue(k.session, public, attrs(pkcs11.CKA_ID, "2")), pkcs11.CKR_USER_NOT_LOGGED_IN)
	wantCode(t, k.DestroyObject(k.session, stored), pkcs11.CKR_USER_NOT_LOGGED_IN)
	for _, pin := range []string{"\n", "wrong"} {
		wantCode(t, k.Login(k.session, pkcs11.CKU_USER, pin), pkcs11.CKR_PIN_INCORRECT)
	}

	// An outage must not look like an empty token.
	s.intercept(func(*http.Request) int { return http.StatusInternalServerError })
	wantCode(t, k.FindObjectsInit(k.session, nil), pkcs11.CKR_DEVICE_ERROR)
}

func TestTokenFileDoesNotReplaceRevokedPIN(t *testing.T) {
	s := newSite(t, releaseLibrary, "token_file: token")
	s.write("token", "listing")
	k := s.login()
	_, key := k.ecKey()

	s.locked(func() { s.pin = "listing" })
	for range 2 {
		wantCode(t, k.signECDSA(key), pkcs11.CKR_USER_NOT_LOGGED_IN)
	}
}

func TestUnusableTokenFileAllowsLogin(t *testing.T) {
	for name, c := range map[string]struct {
		setting, content string
		mode             os.FileMode
		log              string
	}{
		"token as path":  {testPIN, testPIN, 0o600, "no such file"},
		"world-readable": {"token", testPIN, 0o644, "mode 0644"},
		"group-writable": {"token", testPIN, 0o660, "mode 0660"},
		"empty":          {"token", "", 0o600, "empty"},
		"JSON":           {"token", `{"a":1}`, 0o600, "the token is invalid"},
		"revoked":        {"token", testPIN + "x", 0o600, "the token is invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, releaseLibrary, "token_file: "+c.setting)
			s.write("token", c.content)
			noError(t, os.Chmod(s.path("token"), c.mode))

			k := s.open()
			k.wantFound(nil)
			s.wantLog(c.log)

			noError(t, k.Login(k.session, pkcs11.CKU_USER, testPIN))
			_, key := k.ecKey()
			noError(t, k.signECDSA(key))

			noError(t, k.Logout(k.session))
			k.wantFound(nil)
			log := must(os.ReadFile(s.path("log")))
			if n := bytes.Count(log, []byte("token_file")); n != 1 {
				t.Errorf("got %d warnings, want one:\n%s", n, log)
			}
		})
	}
}

func TestTokenFileWarnsOnceOfExpiry(t *testing.T) {
	const expiry = "2100-01-01T00:00:00Z"
	s := newSite(t, releaseLibrary, "token_file: token")
	s.write("token", testPIN)
	s.locked(func() { s.expiry = expiry })

	k := s.open()
	k.wantFound(nil)
	k.wantFound(nil)

	log := must(os.ReadFile(s.path("log")))
	if n := bytes.Count(log, []byte("token_file holds a token that expires at "+expiry)); n != 1 {
		t.Errorf("got %d warnings, want one:\n%s", n, log)
	}
}

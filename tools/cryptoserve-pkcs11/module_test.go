package main

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"debug/elf"
	"encoding/asn1"
	"fmt"
	"math/big"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/sys/certfile"
)

func TestLibraryExportsOnlyPKCS11(t *testing.T) {
	file := must(elf.Open(newSite(t, releaseLibrary, "").path(libraryName)))
	defer file.Close()
	needed := slices.DeleteFunc(must(file.ImportedLibraries()), func(name string) bool {
		return strings.HasPrefix(name, "ld-")
	})
	if !slices.Equal(needed, []string{"libc.so.6"}) {
		t.Errorf("the library links %v, want only libc", needed)
	}
	exported := slices.DeleteFunc(must(file.DynamicSymbols()), func(s elf.Symbol) bool {
		return s.Section == elf.SHN_UNDEF || elf.ST_BIND(s.Info) == elf.STB_LOCAL
	})
	if len(exported) != 68 || slices.ContainsFunc(exported, func(s elf.Symbol) bool { return s.Name[:2] != "C_" }) {
		t.Errorf("want the 68 functions of PKCS#11 2.40, got %v", exported)
	}
}

func verify(public any, hash crypto.Hash, pss bool, message, signature []byte) bool {
	if key, ok := public.(ed25519.PublicKey); ok {
		return ed25519.Verify(key, message, signature)
	}
	if key, ok := public.(*ecdsa.PublicKey); ok {
		r, s := signature[:len(signature)/2], signature[len(signature)/2:]
		return ecdsa.Verify(key, sum(hash, message), new(big.Int).SetBytes(r), new(big.Int).SetBytes(s))
	}
	if pss {
		return rsa.VerifyPSS(public.(*rsa.PublicKey), hash, sum(hash, message), signature, nil) == nil
	}
	return rsa.VerifyPKCS1v15(public.(*rsa.PublicKey), hash, sum(hash, message), signature) == nil
}

func sum(hash crypto.Hash, message []byte) []byte {
	h := hash.New()
	h.Write(message)
	return h.Sum(nil)
}

func TestEveryMechanismSigns(t *testing.T) {
	s := newSite(t, releaseLibrary, "protection: host")
	k, used := s.login(), map[uint]bool{}
	short, long := []byte("message"), bytes.Repeat([]byte("0123456789"), 60_000)
	newKey := func(generator uint, public ...any) func(uint, []byte, crypto.Hash, []byte) {
		publicKey, key, err := k.generate(generator, public)
		noError(t, err)
		used[generator] = true
		verifier := must(x509.ParsePKIXPublicKey(k.read(publicKey, pkcs11.CKA_PUBLIC_KEY_INFO)))
		// Without a digest, check signs in one part and in several.
		return func(kind uint, parameter []byte, hash crypto.Hash, digest []byte) {
			used[kind] = true
			message := long
			if digest == nil {
				digest = long
				noError(t, k.SignInit(k.session, mech(kind, parameter), key))
				for part := range slices.Chunk(long, 100_001) {
					noError(t, k.SignUpdate(k.session, part))
				}
				if !verify(verifier, hash, parameter != nil, long, must(k.SignFinal(k.session))) {
					t.Errorf("mechanism %#x: invalid multi-part signature", kind)
				}
			} else {
				message = short
			}
			if !verify(verifier, hash, parameter != nil, message, must(k.sign(mech(kind, parameter), key, digest))) {
				t.Errorf("mechanism %#x with %v: invalid signature", kind, hash)
			}
		}
	}
	withRSA := newKey(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN,
		pkcs11.CKA_MODULUS_BITS, 2048, pkcs11.CKA_PUBLIC_EXPONENT, "\x00\x01\x00\x01")
	for i, hash := range []crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512} {
		n, digest := uint(i), sum(hash, short)
		pss := pkcs11.NewPSSParams(pkcs11.CKM_SHA256+16*n, pkcs11.CKG_MGF1_SHA256+n, uint(hash.Size()))
		oid := asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, i + 1}
		withRSA(pkcs11.CKM_RSA_PKCS, nil, hash, must(asn1.Marshal([]any{[]any{oid, asn1.NullRawValue}, digest})))
		withRSA(pkcs11.CKM_RSA_PKCS_PSS, pss, hash, digest)
		withRSA(pkcs11.CKM_SHA256_RSA_PKCS+n, nil, hash, nil)
		withRSA(pkcs11.CKM_SHA256_RSA_PKCS_PSS+n, pss, hash, nil)
		curve := []asn1.ObjectIdentifier{{1, 2, 840, 10045, 3, 1, 7}, {1, 3, 132, 0, 34}, {1, 3, 132, 0, 35}}[i]
		withEC := newKey(pkcs11.CKM_EC_KEY_PAIR_GEN, pkcs11.CKA_EC_PARAMS, must(asn1.Marshal(curve)))
		withEC(pkcs11.CKM_ECDSA, nil, hash, digest)
		withEC(pkcs11.CKM_ECDSA_SHA256+n, nil, hash, nil)
	}
	for generator, curve := range map[uint]any{
		ckmEdwardsKeyPairGen: "edwards25519", ckmEdDSA: asn1.ObjectIdentifier{1, 3, 101, 112},
	} {
		newKey(generator, pkcs11.CKA_EC_PARAMS, must(asn1.Marshal(curve)))(ckmEdDSA, nil, 0, nil)
	}
	for _, m := range must(k.GetMechanismList(0)) {
		if !used[m.Mechanism] {
			t.Errorf("mechanism %#x is advertised, but not tested", m.Mechanism)
		}
	}
}

func TestHashFunctionsOfPSSAreKnownButNotOffered(t *testing.T) {
	k := newSite(t, releaseLibrary, "").open()
	listed := must(k.GetMechanismList(k.slot))

	for _, hash := range []uint{pkcs11.CKM_SHA256, pkcs11.CKM_SHA384, pkcs11.CKM_SHA512} {
		if info, err := k.GetMechanismInfo(k.slot, mech(hash, nil)); err != nil || info.Flags != 0 {
			t.Errorf("mechanism %#x: got %+v (%v), want no flags", hash, info, err)
		}
		if slices.ContainsFunc(listed, func(m *pkcs11.Mechanism) bool { return m.Mechanism == hash }) {
			t.Errorf("mechanism %#x is listed, so applications would call C_Digest", hash)
		}
	}
}

func TestTemplatesAreUsedOrRejected(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k, c := s.login(), certificate("test")
	generate := func(generator uint, public []any, private ...any) error {
		_, _, err := k.generate(generator, public, private...)
		return err
	}
	ec := func(private ...any) error {
		return generate(pkcs11.CKM_EC_KEY_PAIR_GEN, []any{pkcs11.CKA_EC_PARAMS, p256}, private...)
	}
	rsa := func(public ...any) error { return generate(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, public) }
	wantCode(t, ec(pkcs11.CKA_EXTRACTABLE, true), pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	wantCode(t, ec(pkcs11.CKA_ALWAYS_AUTHENTICATE, true), pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	wantCode(t, ec(pkcs11.CKA_END_DATE, "20300101"), pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	wantCode(t, ec(pkcs11.CKA_LABEL, "\xff"), pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	wantCode(t, ec(pkcs11.CKA_ID, make([]byte, 256)), pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	wantCode(t, ec(pkcs11.CKA_LABEL, "a", pkcs11.CKA_LABEL, "b"), pkcs11.CKR_TEMPLATE_INCONSISTENT)
	wantCode(t, rsa(pkcs11.CKA_MODULUS_BITS, 1024), pkcs11.CKR_KEY_SIZE_RANGE)
	wantCode(t, rsa(pkcs11.CKA_MODULUS_BITS, 2048, pkcs11.CKA_PUBLIC_EXPONENT, "\x03"),
		pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	wantCode(t, generate(pkcs11.CKM_EC_KEY_PAIR_GEN, []any{pkcs11.CKA_EC_PARAMS, ed25519OID}),
		pkcs11.CKR_CURVE_NOT_SUPPORTED)
	wantCode(t, generate(ckmEdwardsKeyPairGen, []any{pkcs11.CKA_EC_PARAMS, ed25519OID}), pkcs11.CKR_FUNCTION_FAILED)
	s.wantLog("protection: host")
	_, _, err := k.GenerateKeyPair(k.session, mech(pkcs11.CKM_EC_KEY_PAIR_GEN, nil),
		attrs(pkcs11.CKA_EC_PARAMS, p256), nil)
	wantCode(t, err, pkcs11.CKR_TEMPLATE_INCOMPLETE)
	_, err = k.CreateObject(k.session, attrs(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY))
	wantCode(t, err, pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	s.wantLog("key import")
	_, err = k.store(c.Raw, pkcs11.CKA_SUBJECT, "other")
	wantCode(t, err, pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	_, err = k.store(append(c.Raw, 0))
	wantCode(t, err, pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)
	if found := k.find(); len(found) != 0 {
		t.Errorf("rejected templates created %d objects", len(found))
	}
	if _, key := k.ecKey(pkcs11.CKA_DERIVE, true); k.read(key, pkcs11.CKA_DERIVE)[0] != 0 {
		t.Error("the key does not report its actual usage")
	}
}

func TestObjects(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k, c := s.login(), certificate("test")
	want := func(found []pkcs11.ObjectHandle, handles ...pkcs11.ObjectHandle) {
		t.Helper()
		if !slices.Equal(found, handles) {
			t.Errorf("found %v, want %v", found, handles)
		}
	}
	public, key := k.ecKey()
	stored := must(k.store(c.Raw, pkcs11.CKA_SERIAL_NUMBER, "\x00\xc8", pkcs11.CKA_ID, "\x00\xff"))
	must(k.store(certificate("other").Raw, pkcs11.CKA_LABEL, "other"))
	noError(t, k.SetAttributeValue(k.session, key, attrs(pkcs11.CKA_ID, "\x00\xff", pkcs11.CKA_LABEL, "schlüssel")))
	noError(t, k.SetAttributeValue(k.session, key, attrs(pkcs11.CKA_SIGN, true))) // changes nothing
	want(k.find(pkcs11.CKA_ID, "\x00\xff"), key, stored)
	want(k.find(pkcs11.CKA_LABEL, "schlüssel"), key)
	want(k.find(pkcs11.CKA_LABEL, ""), public, stored)
	want(k.find(pkcs11.CKA_SUBJECT, c.RawSubject), stored)
	want(k.find(pkcs11.CKA_ISSUER, c.RawIssuer, pkcs11.CKA_SERIAL_NUMBER, "\x02\x02\x00\xc8"), stored)
	want(k.find(pkcs11.CKA_SIGN, true), key)
	want(k.find(pkcs11.CKA_CLASS, pkcs11.CKO_DATA))
	noError(t, k.SetAttributeValue(k.session, key, attrs(pkcs11.CKA_ID, "")))
	want(k.find(pkcs11.CKA_ID, "\x00\xff"), stored)

	noError(t, k.Logout(k.session))
	want(k.find())
	noError(t, k.Login(k.session, pkcs11.CKU_USER, testPIN))
	again := k.find(pkcs11.CKA_SIGN, true)[0]
	wantCode(t, k.signECDSA(key), pkcs11.CKR_KEY_HANDLE_INVALID)
	s.wantLog("stale")

	s.locked(func() { s.objects[0].KeyID = "id of a deleted key with the same name" })
	want(k.find(pkcs11.CKA_SIGN, true), again)
	wantCode(t, k.signECDSA(again), pkcs11.CKR_KEY_HANDLE_INVALID)
	s.locked(func() { s.objects = s.objects[1:] })
	want(k.find(pkcs11.CKA_SIGN, true))
	wantCode(t, k.DestroyObject(k.session, again), pkcs11.CKR_OBJECT_HANDLE_INVALID)
	noError(t, k.DestroyObject(k.session, stored))
	want(k.find(pkcs11.CKA_LABEL, ""), public)
}

// The appliance finds a rotated key by its ID and its former label.
func TestSearchByFormerLabel(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.login()
	_, key := k.ecKey(pkcs11.CKA_LABEL, "www.v1", pkcs11.CKA_ID, "1")
	s.intercept(func(r *http.Request) int {
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "label=www", "label=www.v1", 1)
		return 0
	})
	if found := k.find(pkcs11.CKA_LABEL, "www", pkcs11.CKA_ID, "1"); !slices.Contains(found, key) {
		t.Errorf("found %v, want %v", found, key)
	}
}

func TestRestrictedKey(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.login()
	_, key, err := k.generate(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, []any{pkcs11.CKA_MODULUS_BITS, 2048})
	noError(t, err)
	s.locked(func() { s.objects[0].Algorithm, s.objects[0].Hash = "RSA-PKCS1-2048", "SHA-384" })
	k.find()
	want := ulongs(0, pkcs11.CKM_RSA_PKCS, pkcs11.CKM_SHA384_RSA_PKCS).value
	if got := k.read(key, pkcs11.CKA_ALLOWED_MECHANISMS); !bytes.Equal(got, want) {
		t.Errorf("allowed mechanisms: %x, want %x", got, want)
	}
	wantCode(t, k.SignInit(k.session, mech(pkcs11.CKM_SHA256_RSA_PKCS, nil), key), pkcs11.CKR_MECHANISM_INVALID)
}

func TestSearchAmongTenThousandKeys(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.login()
	k.ecKey()
	noError(t, k.Logout(k.session))
	s.locked(func() {
		for i := range 9999 {
			o := s.objects[0]
			o.Label = fmt.Sprint(i)
			s.add(o)
		}
	})
	all := func() {
		found := k.find(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY)
		if len(found) != 10000 || string(k.read(found[9999], pkcs11.CKA_LABEL)) != "9998" {
			t.Errorf("found %d keys, want all in order", len(found))
		}
	}
	if n := s.count(func() { noError(t, k.Login(k.session, pkcs11.CKU_USER, testPIN)); all() }); n > 3 {
		t.Errorf("a login and a search by class took %d requests, want at most 3", n)
	}
	if n := s.count(func() { k.read(k.find(pkcs11.CKA_LABEL, "9000")[0], pkcs11.CKA_EC_POINT) }); n != 1 {
		t.Errorf("a search by label took %d requests, want 1", n)
	}
	s.intercept(func(r *http.Request) int {
		if r.URL.Query().Has("limit") {
			return 0
		}
		return http.StatusTooManyRequests
	})
	all()
}

func TestUntrustedNode(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	s.write("ca.pem", string(certfile.EncodePEM(certificate("other"))))
	k := s.open()
	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, testPIN), pkcs11.CKR_DEVICE_ERROR)
	s.wantLog("set 'ca'")
}

func TestEd25519BesideOtherKeysIsLogged(t *testing.T) {
	s := newSite(t, releaseLibrary, "protection: host")
	k := s.login()
	_, _, err := k.generate(ckmEdwardsKeyPairGen, []any{pkcs11.CKA_EC_PARAMS, ed25519OID}, pkcs11.CKA_LABEL, "edwards")
	noError(t, err)
	k.find(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY)
	k.ecKey()
	k.find()
	if log, _ := os.ReadFile(s.path("log")); len(log) > 0 {
		t.Errorf("the log is not empty:\n%s", log)
	}
	if found := k.find(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY); len(found) != 2 {
		t.Errorf("found %v, want both keys", found)
	}
	s.wantLog(`the Ed25519 key "edwards"`)
}

func TestRevocationAndOutage(t *testing.T) {
	s := newSite(t, releaseLibrary, "timeout: 9s")
	k := s.open()
	for _, pin := range []string{"wrong", "with space", strings.Repeat("x", 5000)} {
		wantCode(t, k.Login(k.session, pkcs11.CKU_USER, pin), pkcs11.CKR_PIN_INCORRECT)
	}
	s.wantLog("req_fake")
	s.wantLog("the PIN is not a valid application token, has expired or was revoked")
	noError(t, k.Login(k.session, pkcs11.CKU_USER, testPIN))
	_, key := k.ecKey()
	for status, want := range map[int]pkcs11.Error{
		401: pkcs11.CKR_USER_NOT_LOGGED_IN, 403: pkcs11.CKR_FUNCTION_REJECTED, 409: pkcs11.CKR_KEY_HANDLE_INVALID,
		503: pkcs11.CKR_DEVICE_ERROR,
	} {
		s.intercept(func(*http.Request) int { return status })
		wantCode(t, k.signECDSA(key), want)
	}
	s.intercept(nil)
	noError(t, k.signECDSA(key))
	s.node.Close()
	wantCode(t, k.signECDSA(key), pkcs11.CKR_DEVICE_ERROR)
	s.wantLog(s.node.URL)
}

func TestLoginReplacesRejectedPIN(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.login()
	_, key := k.ecKey()
	wantState := func(want uint) {
		t.Helper()
		if got := must(k.GetSessionInfo(k.session)).State; got != want {
			t.Errorf("the session state is %d, want %d", got, want)
		}
	}
	s.locked(func() { s.pin = "new" })
	wantCode(t, k.signECDSA(key), pkcs11.CKR_USER_NOT_LOGGED_IN)
	wantState(pkcs11.CKS_RW_PUBLIC_SESSION)
	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, testPIN), pkcs11.CKR_PIN_INCORRECT)
	noError(t, k.Login(k.session, pkcs11.CKU_USER, "new"))
	wantState(pkcs11.CKS_RW_USER_FUNCTIONS)
	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, "new"), pkcs11.CKR_USER_ALREADY_LOGGED_IN)
	noError(t, k.signECDSA(key))
}

func TestDeletionOutlastsAnAttempt(t *testing.T) {
	s := newSite(t, releaseLibrary, "timeout: 6s")
	k := s.login()
	_, key := k.ecKey()

	s.intercept(func(r *http.Request) int {
		if r.Method == http.MethodDelete {
			time.Sleep(2500 * time.Millisecond) // as while a revocation waits for an unreachable node
		}
		return 0
	})
	noError(t, k.DestroyObject(k.session, key))
}

func TestDroppedConnections(t *testing.T) {
	s := newSite(t, releaseLibrary, "timeout: 9s")
	k := s.login()
	_, key := k.ecKey()
	const connections = 4 // more than the timeout has attempts
	var dropped sync.Map
	var done sync.WaitGroup
	var arrived atomic.Int32
	all := make(chan struct{})
	s.intercept(func(r *http.Request) int {
		if _, known := dropped.LoadOrStore(r.RemoteAddr, true); !known && arrived.Add(1) == connections {
			close(all)
		}
		<-all
		return 0
	})
	for range connections {
		other := *k
		other.session = must(k.OpenSession(0, pkcs11.CKF_SERIAL_SESSION))
		done.Go(func() { wantCode(t, other.signECDSA(key), pkcs11.CKR_OK) })
	}
	done.Wait()
	s.intercept(func(r *http.Request) int {
		if _, known := dropped.Load(r.RemoteAddr); known {
			<-r.Context().Done()
		}
		return 0
	})
	noError(t, k.signECDSA(key))
}

func TestLossOfHelperAndNode(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	s.startNode(t) // not configured
	k := s.login()
	kill := sync.OnceValue(s.killHelpers)
	s.intercept(func(r *http.Request) int {
		if r.Method == http.MethodPost {
			kill()
		}
		return 0
	})
	_, key := k.ecKey()
	if found := k.find(); kill() != 1 || len(found) != 2 {
		t.Errorf("killed %d helpers and found %d objects, want one helper and one key pair", kill(), len(found))
	}
	message := make([]byte, 1<<20)
	noError(t, k.SignInit(k.session, mech(pkcs11.CKM_ECDSA_SHA256, nil), key))
	noError(t, k.SignUpdate(k.session, message))
	noError(t, os.Remove(s.path("ca.pem")))
	s.killHelpers()
	s.node.Close()
	public := must(x509.ParsePKIXPublicKey(k.read(key, pkcs11.CKA_PUBLIC_KEY_INFO)))
	if !verify(public, crypto.SHA256, false, message, must(k.SignFinal(k.session))) {
		t.Error("invalid signature")
	}
}

func TestInitialization(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	s.node.Close()
	module := load(t, s.path(libraryName))
	labels := func() (list []string) {
		noError(t, module.Initialize())
		for _, slot := range must(module.GetSlotList(true)) {
			list = append(list, must(module.GetTokenInfo(slot)).Label)
		}
		noError(t, module.Finalize())
		return list
	}
	t.Setenv("CRYPTOSERVE_PKCS11_CONFIG", s.path("missing"))
	wantCode(t, module.Initialize(), pkcs11.CKR_GENERAL_ERROR)
	t.Setenv("CRYPTOSERVE_PKCS11_CONFIG", "")
	t.Setenv("CRYPTOSERVE_SERVER", s.node.URL)
	if got := labels(); got != nil {
		t.Errorf("without a configuration, the tokens are %q", got)
	}
	t.Chdir(s.dir)
	t.Setenv("CRYPTOSERVE_CA", "ca.pem")
	t.Setenv("CRYPTOSERVE_CONTEXT", "general,"+strings.Repeat("a", 64))
	for range 2 {
		if got, want := labels(), []string{"general", strings.Repeat("a", 23) + "~ffe054fe"}; !slices.Equal(got, want) {
			t.Errorf("the tokens are %q, want %q", got, want)
		}
		t.Setenv("CRYPTOSERVE_CONTEXT", "ignored")
	}
}

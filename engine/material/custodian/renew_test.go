package custodian

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"slices"
	"testing"

	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// A migrated cluster has a first generation with wrapping keys and a later one without. Rewrap keeps all of these keys,
// and rejects a backup in which a copy was replaced.
func TestRewrap(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	must := func(b []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	keys := [2]*rsa.PrivateKey{testkeys.RSA(2048, 0), testkeys.RSA(2048, 1)}
	value := func(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }
	wrap := func(b byte) []byte {
		return must(rsa.EncryptOAEP(sha256.New(), rand.Reader, &keys[0].PublicKey, value(b), nil))
	}
	check := func(master, wrapping byte) entity.KeyCheckValues {
		return entity.KeyCheckValues{
			Master: masterCheckValue(value(master)), WrapPrivate: value(wrapping)[:8], WrapSecret: value(wrapping)[:8],
		}
	}
	previous := &entity.Custodians{Keys: []entity.CustodianKeys{
		{Generation: 1, Transfer: entity.KeyTransfer{
			OAEP: "SHA-256", Master: wrap(1), WrapPrivate: wrap(2), WrapSecret: wrap(3), Check: check(1, 9),
		}},
		{Generation: 2, Transfer: entity.KeyTransfer{OAEP: "SHA-256", Master: wrap(4), Check: check(4, 0)}},
	}}
	second := &previous.Keys[1]
	second.Proof = must(derive.CustodianProof(t.Context(), hostMaster(value(1)), 2, previous.ProofInput(second)...))

	next := &entity.Custodians{PublicKey: must(x509.MarshalPKIXPublicKey(&keys[1].PublicKey))}
	if err := Rewrap(t.Context(), previous, keys[0], next); err != nil {
		t.Fatal(err)
	}
	for _, k := range next.Keys {
		want := must(derive.CustodianProof(t.Context(), hostMaster(value(1)), k.Generation, next.ProofInput(&k)...))
		if !bytes.Equal(k.Proof, want) {
			t.Errorf("the proof of generation %d does not match the finished ceremony", k.Generation)
		}
	}
	first := next.Wrapped(1)
	for i, wrapped := range [][]byte{first.Master, first.WrapPrivate, first.WrapSecret, next.Wrapped(2).Master} {
		if !bytes.Equal(must(decryptKey(keys[1], first, wrapped)), value(byte(i+1))) {
			t.Errorf("key %d changed", i+1)
		}
	}

	for name, modify := range map[string]func(k []entity.CustodianKeys){
		"another first master key": func(k []entity.CustodianKeys) { k[0].Transfer.Master = wrap(5) },
		"another check value":      func(k []entity.CustodianKeys) { k[0].Transfer.Check = check(5, 9) },
		"another later master key": func(k []entity.CustodianKeys) { k[1].Transfer.Master, k[1].Transfer.Check = wrap(5), check(5, 0) },
	} {
		modified := &entity.Custodians{Keys: slices.Clone(previous.Keys)}
		modify(modified.Keys)
		if err := Rewrap(t.Context(), modified, keys[0], next); err == nil {
			t.Errorf("accepted %s", name)
		}
	}
}

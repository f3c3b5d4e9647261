package hsm

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"testing"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// TestRewrap rewraps the keys of a transfer under a different RSA key and OAEP hash.
func TestRewrap(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	from := testkeys.RSA(2048, 0)
	to := testkeys.RSA(joinKeyBits, 0)
	public, err := x509.MarshalPKIXPublicKey(&to.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	keys := [][]byte{bytes.Repeat([]byte{1}, keyBytes), bytes.Repeat([]byte{2}, keyBytes), bytes.Repeat([]byte{3}, keyBytes)}
	for i, hash := range importOAEP {
		var wrapped [3][]byte
		for j, key := range keys {
			if wrapped[j], err = hash.encrypt(&from.PublicKey, key, nil); err != nil {
				t.Fatal(err)
			}
		}
		transfer := Transfer{hash.name, wrapped[0], wrapped[1], wrapped[2], KCVs{Master: []byte{9}}}
		into := importOAEP[1-i]
		got, err := transfer.Rewrap(from, &JoinKeys{Join: public, OAEPHash: into.name})
		if err != nil {
			t.Fatal(err)
		}
		for j, blob := range [][]byte{got.Master, got.WrapPrivate, got.WrapSecret} {
			if key, err := rsa.DecryptOAEP(into.host.New(), nil, to, blob, nil); err != nil || !bytes.Equal(key, keys[j]) {
				t.Errorf("key %d: %x, %v", j, key, err)
			}
		}
		if got.OAEPHash != into.name || !bytes.Equal(got.KeyCheckValues.Master, []byte{9}) {
			t.Errorf("got %s and check value %x", got.OAEPHash, got.KeyCheckValues.Master)
		}
		if _, err := transfer.Rewrap(to, &JoinKeys{Join: public, OAEPHash: into.name}); fault.Of(err) != fault.DecryptFailed {
			t.Errorf("by another key: %v", err)
		}
		if _, err := transfer.Rewrap(from, &JoinKeys{Join: public, OAEPHash: "MD5"}); fault.Of(err) != fault.Malformed {
			t.Errorf("for another hash: %v", err)
		}
	}
}

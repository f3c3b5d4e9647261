package incidents_test

import (
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/incidents"
)

func TestEveryKeyPurposeHasPermissions(t *testing.T) {
	t.Parallel()
	examples := map[keys.Purpose]algs.Name{
		keys.PurposeSign:    algs.Ed25519,
		keys.PurposeMAC:     algs.HMACSHA256,
		keys.PurposeKEM:     algs.MLKEM768,
		keys.PurposeAgree:   algs.X25519,
		keys.PurposeEncrypt: algs.RSAOAEP2048,
	}
	w := testbed.New(t)
	for p := keys.PurposeSign; p.String() != keys.PurposeUnknown.String(); p++ {
		if examples[p] == "" {
			t.Fatalf("add an algorithm with the purpose %s to this test", p)
		}
		key := w.NewKey(examples[p], keys.Host)
		review, err := w.Engine.Incidents.ReviewAccess(t.Context(), w.Owner(), incidents.AccessQuery{Key: key})
		w.Check(err)
		if review.Total != 1 {
			t.Errorf("the access review of a key with the purpose %s lists %d applications, want 1", p, review.Total)
		}
	}
}

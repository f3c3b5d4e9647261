package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

// FuzzItems fuzzes plaintext records, bypassing decryption so that inputs reach the parser.
func FuzzItems(f *testing.F) {
	seeds := 0
	db := world(f)
	mustApply(f, db, statetest.NewCheckpoint(10))
	edit(db, func(txn *memdb.Txn) {
		copyAuditMemberships(txn, txn, 50, nil)
		startFirstHistory(txn)
		addClusterSettings(txn)
		addCertificate(txn, "ten-a")
		addCertificate(txn, "ten-b")
		rememberUser(txn, *entity.ForgottenUser("ten-a", "usr-gone"))
		rememberUser(txn, *entity.ForgottenUser("ten-b", "usr-left"))
	})
	err := NewView(db, 0).EncodeItems(func(encoded []byte) error {
		f.Add(encoded)
		seeds++
		return nil
	})
	if err != nil || seeds < 2*len(tables)-4 { // some tables hold only one record
		f.Fatalf("%d seeds, %v", seeds, err)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		txn := New().Txn(true)
		defer txn.Abort()
		n, err := DecodeItems(txn, data)
		if err != nil {
			return
		}
		var out []byte
		count := uint64(0)
		if err := ViewInTxn(txn, 0).EncodeItems(func(encoded []byte) error {
			count++
			out = append(out, encoded...)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		again := New().Txn(true)
		defer again.Abort()
		if _, err := DecodeItems(again, out); err != nil || count > n || ViewInTxn(again, 0).Digest() != ViewInTxn(txn, 0).Digest() {
			t.Fatalf("%d records came out of %d, and do not load as the same state: %v", count, n, err)
		}
	})
}

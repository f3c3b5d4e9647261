package state

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Stored keys can be re-encrypted individually, and only under the active master key. Keys that changed in the meantime
// are left alone.
func TestStoredKeysAreResealed(t *testing.T) {
	db := world(t)
	mustApply(t, db, beginSecond, makeSecond)
	edit(db, func(txn *memdb.Txn) {
		a := *NewView(db, 0).Tenant("ten-a").Applications()[0]
		a.SealedKey = statetest.Fill(93, 7)
		put(txn, tableApplications, &a)
		put(txn, tableLegacy, &keys.LegacyKey{
			Tenant: "ten-a", KeyID: "pair", Context: statetest.Orchard, Master: 1, Number: 1, State: keys.Deactivated, Algorithm: algs.MLKEM768,
			Sealed: statetest.Fill(2000, 8),
		})
	})
	var list []command.ResealedKey
	view := NewView(db, 0)
	for _, tenant := range view.Tenants() {
		of := view.Tenant(tenant.ID)
		for _, v := range of.Versions() {
			list = append(list, command.ResealedKey{Of: command.InVersion, Tenant: tenant.ID, ID: v.ID, Sealed: v.Sealed})
		}
		for _, a := range of.Applications() {
			list = append(list, command.ResealedKey{Of: command.InApplication, Tenant: tenant.ID, ID: a.ID, Sealed: a.SealedKey})
		}
		for k := range of.LegacyKeys() {
			list = append(list, command.ResealedKey{Of: command.InLegacyKey, Tenant: tenant.ID, ID: k.KeyID, Sealed: k.Sealed})
		}
	}
	list = slices.DeleteFunc(list, func(k command.ResealedKey) bool { return len(k.Sealed) == 0 })
	found := map[command.SealedIn]bool{}
	for i := range list {
		found[list[i].Of] = true
		list[i].Was = sha256.Sum256(list[i].Sealed)
		list[i].Sealed = append(keys.Mark(2), bytes.Repeat([]byte{byte(i)}, len(list[i].Sealed))...)
	}
	if len(found) != 3 {
		t.Fatalf("the world has sealed keys of the kinds %v only", found)
	}
	if out := applyAll(t, db, command.ResealKeys{At: 70, Keys: list})[0]; out.Refused != fault.Malformed {
		t.Errorf("before the master key is active: %+v", out)
	}
	mustApply(t, db, activateSecond)
	old := db.Snapshot()
	before := NewView(db, 0).MasterNeeds(100)
	mustApply(t, db, command.ResealKeys{At: 70, Keys: list[1:]}, command.ResealKeys{At: 70, Keys: list})
	after := NewView(db, 0).MasterNeeds(100)
	sealed := func(of map[keys.Need]int) (n int) {
		for need, count := range of {
			if need.What == keys.NeedSealedKey {
				n += count
			}
		}
		return n
	}
	if sealed(before[1]) != len(list) || sealed(before[2]) != 0 || sealed(after[1]) != 0 || sealed(after[2]) != len(list) {
		t.Errorf("of %d keys there are %d under the first master key and %d under the second", len(list), sealed(after[1]), sealed(after[2]))
	}
	third := makeSecond
	third.Generation = 3
	again := list[0]
	again.Was, again.Sealed = sha256.Sum256(again.Sealed), append(keys.Mark(3), again.Sealed[5:]...)
	later := db.Snapshot()
	mustApply(t, later, command.BeginMasterKey{Generation: 3, Maker: joinedMember(), At: 71}, third, command.ActivateMasterKey{Generation: 3, At: 72},
		command.ResealKeys{At: 73, Keys: []command.ResealedKey{again}}, command.ResealKeys{At: 74, Keys: []command.ResealedKey{again}})
	if m := NewView(later, 0).MasterKeys(); m[0].LeftAt != 73 || m[1].LeftAt != 0 {
		t.Errorf("the last key left the second master key at %d, and the third at %d", m[0].LeftAt, m[1].LeftAt)
	}
	// Restoring an earlier backup must not bring back the old ciphertexts.
	restored := mustRestore((&Backup{Cluster: view.Cluster().ID, view: NewView(old, 9)}), NewView(db, 1), 100).MasterNeeds(100)
	if sealed(restored[1]) != 0 {
		t.Errorf("after a restore %d keys need the first master key again", sealed(restored[1]))
	}
	for name, change := range map[string]func(k *command.ResealedKey){
		"a later master key": func(k *command.ResealedKey) { k.Sealed = append(keys.Mark(3), k.Sealed[5:]...) },
		"the same again":     func(*command.ResealedKey) {},
		"another length":     func(k *command.ResealedKey) { k.Sealed = k.Sealed[:len(k.Sealed)-1] },
	} {
		k := list[0]
		k.Was = sha256.Sum256(k.Sealed)
		change(&k)
		if out := applyAll(t, db, command.ResealKeys{At: 70, Keys: []command.ResealedKey{k}})[0]; out.Refused != fault.Malformed {
			t.Errorf("%s: got %+v, want Malformed", name, out)
		}
	}
}

package state

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Each record is the only one under its master key, and every kind that reports keys has one.
func TestReadKeysAgreesWithALoadedBackup(t *testing.T) {
	const first, unneeded = 2, 9
	samples := []struct {
		table  string
		record any
	}{
		{tableVersions, &keys.Version{ID: "a", Tenant: "t", Context: "c", State: keys.Active, Sealed: keys.Mark(first)}},
		{tableMasters, &keys.LegacyMaster{Number: 1, Tenant: "t", Wrapped: append(keys.Mark(3), make([]byte, 40)...)}},
		{tableLegacy, &keys.LegacyKey{Tenant: "t", KeyID: "1", Context: "c", Master: 1, Sealed: keys.Mark(4)}},
		{tableLegacy, &keys.LegacyKey{Tenant: "t", KeyID: "2", Context: "c", Master: 1, Sealed: keys.Mark(5)}},
		{tableApplications, &entity.Application{ID: "app", Tenant: "t", SealedKey: keys.Mark(6)}},
		{tableSecretVersions, &entity.SecretVersion{Tenant: "t", Store: "s", Path: "p", Number: 1, Sealed: keys.Mark(7)}},
		{tableClusterSettings, &entity.ClusterSettings{SecretRevisions: []entity.SecretRevision{{}}, Secrets: keys.Mark(8)}},
		{tableVersions, &keys.Version{ID: "b", Tenant: "t", Context: "c", State: keys.Destroyed, Sealed: keys.Mark(unneeded)}},
	}

	txn := New().Txn(true)
	put(txn, tableTenants, &entity.Tenant{ID: "t", Name: "t"})
	sampled := map[string]bool{}
	for i, sample := range samples {
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: first + uint32(i), ActiveAt: 1})
		put(txn, sample.table, sample.record)
		sampled[sample.table] = true
	}

	backup, err := NewBackup(ViewInTxn(txn, 1), "cluster", 1)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := backup.Write(&file); err != nil {
		t.Fatal(err)
	}

	inventory, needed, err := ReadKeys(bytes.NewReader(file.Bytes()))
	if err != nil || !maps.Equal(inventory, backup.View().KeyInventory()) {
		t.Errorf("got %v and %v, want the inventory of the state", inventory, err)
	}

	for generation := uint32(first); generation <= unneeded; generation++ {
		got := slices.ContainsFunc(needed, func(m *entity.MasterKey) bool { return m.Generation == generation })
		reported := len(backup.KeysUnder(generation)) > 0
		if want := generation != unneeded; got != want || reported != want {
			t.Errorf("generation %d: needed is %t and reported %t, want %t", generation, got, reported, want)
		}
	}

	for _, table := range tables {
		if table.declaration.(interface{ reportsKeys() bool }).reportsKeys() && !sampled[table.name] {
			t.Errorf("the table %s has no sample", table.name)
		}
	}

	damaged := bytes.Replace(file.Bytes(), []byte("app"), []byte("App"), 1)
	for _, content := range [][]byte{damaged, file.Bytes()[:file.Len()-1]} {
		if _, _, err := ReadKeys(bytes.NewReader(content)); err == nil {
			t.Error("ReadKeys accepted a damaged or truncated backup")
		}
	}
}

func (k *recordKind[R]) reportsKeys() bool { return k.material != nil && k.material.keysUnder != nil }

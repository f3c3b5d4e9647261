package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// backedUp returns a state with a record in every table, and its encoded backup.
func backedUp(t testing.TB) (*View, []byte) {
	t.Helper()
	db := world(t)
	mustApply(t, db, beginSecond, makeSecond, activateSecond, statetest.NewCustodians("00000001", ""), statetest.NewCheckpoint(10))
	edit(db, func(txn *memdb.Txn) { put(txn, tableDeleted, &deletedRecord{Tenant: "ten-gone", At: 5}) })
	edit(db, func(txn *memdb.Txn) { put(txn, tableKeyDeletions, &keys.Deletion{Label: keys.ResidentLabel(nil)}) })
	edit(db, func(txn *memdb.Txn) { copyAuditMemberships(txn, txn, 6, nil) })
	edit(db, func(txn *memdb.Txn) { rememberUser(txn, *entity.ForgottenUser("ten-a", "usr-gone")) })
	edit(db, addClusterSettings)
	edit(db, func(txn *memdb.Txn) { addCertificate(txn, "ten-a") })
	v := NewView(db, 77)
	return v, recordsOf(t, v)
}

func recordsOf(t interface{ Fatal(...any) }, v *View) []byte {
	b, err := NewBackup(v, "cls_0123456789abcdef", 4)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := b.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// items splits an encoded backup into its length-prefixed records.
func items(records []byte) (all [][]byte) {
	for len(records) > 0 {
		n := 4 + binary.BigEndian.Uint32(records)
		all, records = append(all, records[:n]), records[n:]
	}
	return all
}

func TestBackupHoldsEverything(t *testing.T) {
	v, records := backedUp(t)
	s, err := ReadBackup(iotest.OneByteReader(bytes.NewReader(records)), nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.Digest != v.Digest() || s.View().Digest() != v.Digest() || s.Index != 77 || s.Term != 4 || s.Cluster != "cls_0123456789abcdef" ||
		s.Records != uint64(len(items(records))-2) {
		t.Fatalf("backup: got %+v, want index 77, term 4 and the source's digest, cluster ID and record count", s)
	}
	for _, table := range s.Report().Tables {
		if table.Records == 0 && table.Name != tableHistory { // the tests of stampedWorld depend on that one
			t.Errorf("no record in table %s: the test shows nothing of it", table.Name)
		}
	}
}

func TestReadBackupRefuses(t *testing.T) {
	_, records := backedUp(t)
	parts := items(records)
	last := len(parts) - 1
	extra := func(v any) []byte {
		var b bytes.Buffer
		if err := writeMetadata(&b, v); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	raw := func(i item) []byte {
		encoded, err := command.Marshal(i)
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if err := writeLengthPrefixed(&b, encoded); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	with := func(at int, replaced int, parts [][]byte, by ...[]byte) []byte {
		return bytes.Join(slices.Replace(slices.Clone(parts), at, at+replaced, by...), nil)
	}
	trailer := func(count uint64, digest [32]byte) []byte { return extra(backupTrailer{Count: count, Digest: digest}) }
	onlyTenant := func(record ...byte) []byte { // with a matching trailer
		part := raw(item{Table: 2, Record: record})
		return slices.Concat(parts[0], part, trailer(1, sha256.Sum256(part[4:])))
	}
	swapped := with(2, 2, parts, parts[3], parts[2])
	for name, c := range map[string]struct {
		records []byte
		text    string
	}{
		"nothing":               {nil, "truncated in item 0"},
		"only a header":         {parts[0], "truncated in item 1"},
		"no header":             {with(0, 1, parts), "header"},
		"a later format":        {with(0, 1, parts, extra(backupHeader{Format: 2, Cluster: "c", Index: 1, Term: 1})), "format 2"},
		"no trailer":            {with(last, 1, parts), "truncated in"},
		"a record left out":     {with(5, 1, parts), "does not match the trailer"},
		"a record twice":        {with(5, 0, parts, parts[5]), "does not match the trailer"},
		"records swapped":       {swapped, "does not match the trailer"},
		"something behind":      {append(bytes.Clone(records), 0), "after the last record"},
		"another trailer":       {with(last, 1, parts, trailer(uint64(last-1), [32]byte{})), "does not match the trailer"},
		"an impossible length":  {[]byte{0xff, 0xff, 0xff, 0xff}, "invalid length"},
		"no length":             {make([]byte, 4), "invalid length"},
		"an unknown table":      {with(2, 1, parts, raw(item{Table: 250, Record: []byte{0xa0}})), "table 250"},
		"a record of no table":  {onlyTenant(0x01), "table tenants"},
		"an unknown field":      {onlyTenant(0xa1, 0x18, 0xff, 0x01), "table tenants"},
		"a null record":         {onlyTenant(0xf6), "not deterministic"},
		"missing fields":        {onlyTenant(0xa0), "not deterministic"},
		"what is no item":       {[]byte{0, 0, 0, 1, 0xa0}, "item 0"},
		"a cut within a record": {records[:len(records)/2], "truncated in"},
		"a cut within a length": {records[:len(parts[0])+2], "truncated in item 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := ReadBackup(bytes.NewReader(c.records), nil)
			if err == nil || s != nil || !strings.Contains(err.Error(), c.text) {
				t.Fatalf("ReadBackup: got %v, want no backup and an error containing %q", err, c.text)
			}
		})
	}
	gone := errors.New("the source is gone")
	for n := range []int{0, 3, len(parts[0]), len(records)} {
		if _, err := ReadBackup(io.MultiReader(bytes.NewReader(records[:n]), iotest.ErrReader(gone)), nil); !errors.Is(err, gone) {
			t.Errorf("after %d bytes: %v", n, err)
		}
	}
	// ReadBackup must read to EOF, because the source may detect truncation only there.
	if _, err := ReadBackup(io.MultiReader(bytes.NewReader(records), iotest.ErrReader(gone)), nil); !errors.Is(err, gone) {
		t.Error("an error at the end was not seen")
	}
}

// TestRehearsalFinds adds or removes records and checks that the consistency report names the resulting problem.
func TestRehearsalFinds(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*memdb.Txn)
		text   string
	}{
		"tenant": {func(txn *memdb.Txn) {
			drop(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"))
		}, `belongs to tenant "ten-a"`},
		"active version": {func(txn *memdb.Txn) {
			drop(txn, tableVersions, first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 2)))
		}, "context orchard has the active key version " + statetest.OrchardKey(1, 2)},
		"older version": {func(txn *memdb.Txn) {
			drop(txn, tableVersions, first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 1)))
		}, "count of 2, but 1"},
		"version of a key": {func(txn *memdb.Txn) {
			drop(txn, tableVersions, first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 3)))
		}, "key press has the active key version"},
		"two with one number": {func(txn *memdb.Txn) {
			v := *first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 1))
			v.Number = 2
			put(txn, tableVersions, &v)
		}, "count of 2, but 1"},
		"impossible version": {func(txn *memdb.Txn) {
			v := *first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 1))
			v.Salt = v.Salt[:8]
			put(txn, tableVersions, &v)
		}, "salt length of 8 bytes"},
		"context": {func(txn *memdb.Txn) {
			drop(txn, tableContexts, first[entity.Context](txn, tableContexts, indexID, "ten-a", statetest.Orchard))
		}, "is granted context orchard"},
		"key": {func(txn *memdb.Txn) {
			drop(txn, tableNamedKeys, first[keys.NamedKey](txn, tableNamedKeys, indexID, "ten-a", statetest.Press))
		}, "belongs to key press"},
		"application": {func(txn *memdb.Txn) {
			drop(txn, tableApplications, first[entity.Application](txn, tableApplications, indexID, statetest.AppID("ten-a")))
		}, "refresh token family"},
		"user": {func(txn *memdb.Txn) {
			drop(txn, tableUsers, first[entity.User](txn, tableUsers, indexID, statetest.UserID("ten-a", 1)))
		}, "a session belongs to user"},
		"imported master": {func(txn *memdb.Txn) {
			drop(txn, tableMasters, first[keys.LegacyMaster](txn, tableMasters, indexID, numberKey(1)))
		}, "master key 1, which does not exist"},
		"cluster": {func(txn *memdb.Txn) {
			drop(txn, tableCluster, first[entity.Cluster](txn, tableCluster, indexID, ""))
		}, "cluster record is missing"},
		"another cluster": {func(txn *memdb.Txn) {
			put(txn, tableCluster, &entity.Cluster{ID: "cls_other"})
		}, "ID cls_other"},
	} {
		t.Run(name, func(t *testing.T) {
			db := New()
			applyAll(t, db, statetest.NewCluster())
			applyAll(t, db, statetest.FullTenant("ten-a", 1)...)
			txn := db.Txn(true)
			c.change(txn)
			txn.Commit()
			r := reportOf(t, recordsOf(t, NewView(db, 5)))
			if r.Found == 0 || r.Found != len(r.Problems) || !strings.Contains(strings.Join(r.Problems, "\n"), c.text) {
				t.Fatalf("%d problems: %q", r.Found, r.Problems)
			}
		})
	}
}

// reportOf reads the records of a backup and checks their consistency.
func reportOf(t testing.TB, records []byte) Report {
	t.Helper()
	b, err := ReadBackup(bytes.NewReader(records), nil)
	if err != nil {
		t.Fatal(err)
	}
	return b.Report()
}

func TestReportIsBounded(t *testing.T) {
	db := New()
	applyAll(t, db, statetest.NewCluster())
	txn := db.Txn(true)
	for i := range 500 {
		put(txn, tableUsers, &entity.User{ID: fmt.Sprint(i), Name: fmt.Sprint(i), Tenant: "gone"})
	}
	txn.Commit()
	r := reportOf(t, recordsOf(t, NewView(db, 5)))
	if r.Found != 500 || len(r.Problems) != maxProblems {
		t.Fatalf("%d of %d problems", len(r.Problems), r.Found)
	}
}

func FuzzReadBackup(f *testing.F) {
	db := New()
	applyAll(f, db, statetest.NewCluster(), statetest.NewTenant("ten-a"), statetest.NewContext("ten-a", statetest.Orchard, statetest.OrchardKey(1, 1)))
	records := recordsOf(f, NewView(db, 77))
	f.Add(records)
	for _, n := range []int{0, 4, 40, len(records) / 2} {
		f.Add(records[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := ReadBackup(bytes.NewReader(b), nil)
		if err != nil {
			return
		}
		s.Report()
		again := &Backup{Cluster: s.Cluster, Index: s.Index, Term: s.Term, Digest: s.Digest, Records: s.Records, view: s.View()}
		var out bytes.Buffer
		if err := again.Write(&out); err != nil || !bytes.Equal(out.Bytes(), b) {
			t.Fatalf("what was read is written otherwise: %v", err)
		}
	})
}

// BenchmarkBackup measures digesting, writing and verifying a backup of 20,000 records.
func BenchmarkBackup(b *testing.B) {
	db := New()
	applyAll(b, db, statetest.Seed()...)
	for i := range 20000 {
		applyAll(b, db, statetest.NewUser("ten-a", fmt.Sprintf("usr-%d", i+2)))
	}
	v := NewView(db, 1)
	records := recordsOf(b, v)
	b.Run("write", func(b *testing.B) {
		b.SetBytes(int64(len(records)))
		for b.Loop() {
			recordsOf(b, v)
		}
	})
	b.Run("rehearse", func(b *testing.B) {
		b.SetBytes(int64(len(records)))
		for b.Loop() {
			reportOf(b, records)
		}
	})
}

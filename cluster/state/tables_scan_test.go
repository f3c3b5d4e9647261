package state

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// TestScanSpans checks that a scan resumes after a given position, whether or not a record exists there, and never
// returns another tenant's records.
func TestScanSpans(t *testing.T) {
	db := New()
	txn := db.Txn(true)
	names := []string{"a", "a b", "ab", "abc", "b", "ba", "z", "é"}
	for _, tenant := range []string{"ten", "ten-a", "ten-b"} {
		for _, name := range names {
			id := fmt.Sprintf("%s-%x", tenant, name)
			put(txn, tableUsers, &entity.User{ID: id, Tenant: tenant, Name: name})
			put(txn, tableApplications, &entity.Application{ID: id, Tenant: tenant, Name: name})
		}
	}
	txn.Commit()
	for _, tenant := range []string{"ten", "ten-a", "ten-b"} {
		view := NewView(db, 0).Tenant(tenant)
		for _, after := range append([]string{"", "aa", "c", "zz"}, names...) {
			for _, prefix := range []string{"", "a", "ab", "b", "c", "zz"} {
				want := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n <= after || !strings.HasPrefix(n, prefix) })
				got := namesIn(view.UsersIn(entity.Span{After: after, Prefix: prefix}))
				if !slices.Equal(got, want) {
					t.Errorf("%s: behind %q, with %q: %q, want %q", tenant, after, prefix, got, want)
				}
			}
		}
		all := view.Applications()
		for i, a := range all {
			if got := slices.Collect(view.ApplicationsIn(entity.Span{After: a.ID})); !slices.Equal(got, all[i+1:]) {
				t.Errorf("%s: behind %s there are %d applications, want %d", tenant, a.ID, len(got), len(all)-i-1)
			}
		}
	}
	if got := len(slices.Collect(NewView(db, 0).TenantsIn(entity.Span{}))); got != 0 {
		t.Errorf("%d tenants", got)
	}
}

func namesIn(users iter.Seq[*entity.User]) []string {
	list := []string{}
	for u := range users {
		list = append(list, u.Name)
	}
	return list
}

// TestScanVersions checks that a key's versions are listed newest first, in numeric rather than lexical order, without
// those of other keys.
func TestScanVersions(t *testing.T) {
	db := New()
	txn := db.Txn(true)
	for _, key := range [][2]string{{"pii", ""}, {"pii", "sign"}, {"pii-2", ""}} {
		for n := uint32(1); n <= 12; n++ {
			put(txn, tableVersions, &keys.Version{
				ID: fmt.Sprintf("key_%s_%s_%d", key[0], key[1], n), Tenant: "ten-a", Context: key[0], KeyName: key[1], Number: n,
			})
		}
	}
	txn.Commit()
	view := NewView(db, 0).Tenant("ten-a")
	for below := uint32(0); below <= 14; below++ {
		got := []uint32{}
		for v := range view.VersionsBelow("pii", "sign", below) {
			if v.KeyName != "sign" {
				t.Fatalf("VersionsBelow: got %+v, want only versions of key sign", v)
			}
			got = append(got, v.Number)
		}
		want := []uint32{}
		for n := uint32(12); n >= 1; n-- {
			if below == 0 || n < below {
				want = append(want, n)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("below %d: %d, want %d", below, got, want)
		}
	}
}

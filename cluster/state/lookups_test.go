package state

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/directory"
)

// Released versions scan, so each lookup must return what the scan returns.
func TestLookupsEqualScans(t *testing.T) {
	name, prefix := rapid.StringMatching(`[ab]{1,3}`), rapid.StringMatching(`[ab]{0,2}`)
	names := rapid.SliceOfNDistinct(name, 1, 8, rapid.ID)
	rapid.Check(t, func(t *rapid.T) {
		txn := New().Txn(true)
		for _, tenant := range []string{"t", "tt"} {
			for _, n := range names.Draw(t, "records") {
				a := statetest.NewApplication(tenant, tenant+n, names.Draw(t, "grants")...).Application
				for _, p := range rapid.SliceOfN(prefix, 0, 2).Draw(t, "prefixes") {
					a.PrefixGrants = append(a.PrefixGrants, directory.PrefixGrant{Prefix: p})
				}
				creator := rapid.SampledFrom([]string{"", "x", "xx"}).Draw(t, "creator")
				insert(txn, tableApplications, &a)
				insert(txn, tableContexts, &directory.Context{Tenant: tenant, Name: n, Transit: &directory.TransitKey{CreatedBy: creator}})
				insert(txn, tableUsers, &directory.User{ID: a.ID, Tenant: tenant, Name: n, CreatedAt: rapid.Int64Range(-2, 2).Draw(t, "at")})
			}
			insert(txn, tableTenants, &directory.Tenant{ID: tenant, Name: tenant})
		}
		v, span := ViewInTxn(txn, 0).Tenant("t"), directory.Span{Prefix: prefix.Draw(t, "prefix"), After: prefix.Draw(t, "after")}
		ungranted := func(a *directory.Application, c *directory.Context) bool {
			_, granted := a.EffectiveGrant(c.Name)
			return !granted
		}
		for _, a := range v.Applications() {
			want := slices.DeleteFunc(slices.Collect(v.ContextsIn(span)), func(c *directory.Context) bool { return ungranted(a, c) })
			if !slices.Equal(slices.Collect(v.ContextsGrantedTo(a, span)), want) {
				t.Errorf("wrong contexts for %s", a.ID)
			}
		}
		var created uint32
		for _, c := range v.Contexts() {
			want := slices.DeleteFunc(v.Applications(), func(a *directory.Application) bool { return ungranted(a, c) })
			if !slices.Equal(v.ContextGrantees(c.Name), want) {
				t.Errorf("wrong grantees for %s", c.Name)
			}
			if c.Transit.CreatedBy == "x" && strings.HasPrefix(c.Name, span.Prefix) {
				created++
			}
		}
		for _, limit := range []uint32{created, created + 1} {
			grants := []directory.PrefixGrant{{Prefix: span.Prefix, Manage: true, MaxKeys: limit}}
			if belowKeyQuota(txn, &directory.Application{ID: "x", Tenant: "t", PrefixGrants: grants}, span.Prefix+"c") != (created < limit) {
				t.Errorf("wrong verdict for %d of %d keys", created, limit)
			}
		}
		if users := v.Users(); v.FirstUserID() != v.Record().FirstUserID(users) || v.UserCount() != len(users) {
			t.Errorf("%s is the first of %d users", v.FirstUserID(), v.UserCount())
		}
	})
}

func TestDueByVisitsNoUnscheduledRecord(t *testing.T) {
	visits := func(records int) int64 {
		db, n := New(), new(atomic.Int64)
		edit(db, func(txn *memdb.Txn) { statetest.Padding{Tenant: "t", Records: records, KMIPStore: "k"}.Insert(t, txn) })
		db.CountVisits(n)
		NewView(db, 0).DueBy("t", directory.NoExpiry)
		return n.Load()
	}
	if few, many := visits(1), visits(50); few != many {
		t.Errorf("%d visits in a small tenant, %d in a large one", few, many)
	}
}

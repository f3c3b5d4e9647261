package state

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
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
					a.PrefixGrants = append(a.PrefixGrants, entity.PrefixGrant{Prefix: p})
				}
				creator := rapid.SampledFrom([]string{"", "x", "xx"}).Draw(t, "creator")
				insert(txn, tableApplications, &a)
				insert(txn, tableContexts, &entity.Context{Tenant: tenant, Name: n, Transit: &entity.TransitKey{CreatedBy: creator}})
				insert(txn, tableUsers, &entity.User{ID: a.ID, Tenant: tenant, Name: n, CreatedAt: rapid.Int64Range(-2, 2).Draw(t, "at")})
			}
			insert(txn, tableTenants, &entity.Tenant{ID: tenant, Name: tenant})
		}
		v, span := ViewInTxn(txn, 0).Tenant("t"), entity.Span{Prefix: prefix.Draw(t, "prefix"), After: prefix.Draw(t, "after")}
		ungranted := func(a *entity.Application, c *entity.Context) bool {
			_, granted := a.EffectiveGrant(c.Name)
			return !granted
		}
		for _, a := range v.Applications() {
			want := slices.DeleteFunc(slices.Collect(v.ContextsIn(span)), func(c *entity.Context) bool { return ungranted(a, c) })
			if !slices.Equal(slices.Collect(v.ContextsGrantedTo(a, span)), want) {
				t.Errorf("wrong contexts for %s", a.ID)
			}
		}
		var created uint32
		for _, c := range v.Contexts() {
			want := slices.DeleteFunc(v.Applications(), func(a *entity.Application) bool { return ungranted(a, c) })
			if !slices.Equal(v.ContextGrantees(c.Name), want) || v.ContextGranteeCount(c.Name) != len(want) {
				t.Errorf("wrong grantees for %s", c.Name)
			}
			if c.Transit.CreatedBy == "x" && strings.HasPrefix(c.Name, span.Prefix) {
				created++
			}
		}
		for _, limit := range []uint32{created, created + 1} {
			grants := []entity.PrefixGrant{{Prefix: span.Prefix, Manage: true, MaxKeys: limit}}
			if belowKeyQuota(txn, &entity.Application{ID: "x", Tenant: "t", PrefixGrants: grants}, span.Prefix+"c") != (created < limit) {
				t.Errorf("wrong verdict for %d of %d keys", created, limit)
			}
		}
		if users := v.Users(); v.FirstUserID() != v.Record().FirstUserID(users) || v.UserCount() != len(users) {
			t.Errorf("%s is the first of %d users", v.FirstUserID(), v.UserCount())
		}
	})
}

func TestBulkReadsEqualLookups(t *testing.T) {
	name := rapid.StringMatching(`[ab]{1,2}`)
	rapid.Check(t, func(t *rapid.T) {
		txn := New().Txn(true)
		for _, n := range rapid.SliceOfNDistinct(name, 1, 6, rapid.ID).Draw(t, "records") {
			tenant := rapid.SampledFrom([]string{"t", "tt"}).Draw(t, "tenant")
			insert(txn, tableApplications, &entity.Application{ID: n, Tenant: tenant, Name: n, CreatedBy: "u"})
			insert(txn, tableRefresh, &entity.RefreshFamily{ID: n, Tenant: tenant, Application: name.Draw(t, "application")})
			insert(txn, tableNamedKeys, &keys.NamedKey{Tenant: tenant, Name: n, Context: name.Draw(t, "context")})
			insert(txn, tableUsage, &keys.Usage{Key: n, Tenant: tenant, Protected: 7})
		}
		v, asked := ViewInTxn(txn, 0).Tenant("t"), name.Draw(t, "asked")
		var got, want []*entity.RefreshFamily
		for _, a := range v.Applications() {
			want = append(want, v.RefreshFamilies(a.ID)...)
		}
		response := credential.ForUser(credentialsIn(txn), &entity.User{ID: "u", Tenant: "t"}, credential.Options{Applications: true})
		for _, c := range response.Selected(credential.RefreshToken) {
			got = append(got, c.Record.(*entity.RefreshFamily))
		}
		if !slices.Equal(got, want) {
			t.Errorf("selected %v, want %v", got, want)
		}
		objects := v.NamedKeysInContext(asked)
		names, total := v.KeyNamesInContext(asked, 2)
		if total != len(objects) || !slices.EqualFunc(names, objects[:min(total, 2)], func(n string, o *keys.NamedKey) bool { return n == o.Name }) {
			t.Errorf("wrong keys: %v of %d", names, total)
		}
		if n := v.ProtectedCounts()[asked]; (n == 7) != (v.Usage(asked) != nil) {
			t.Errorf("wrong count %d", n)
		}
	})
}

func TestDueByVisitsNoUnscheduledRecord(t *testing.T) {
	visits := func(records int) int64 {
		db, n := New(), new(atomic.Int64)
		edit(db, func(txn *memdb.Txn) { statetest.Padding{Tenant: "t", Records: records, KMIPStore: "k"}.Insert(t, txn) })
		db.CountVisits(n)
		NewView(db, 0).DueBy("t", entity.NoExpiry)
		return n.Load()
	}
	if few, many := visits(1), visits(50); few != many {
		t.Errorf("%d visits in a small tenant, %d in a large one", few, many)
	}
}

func TestCandidatesIncludeEveryMatch(t *testing.T) {
	name, prefix := rapid.StringMatching(`[ab]{1,3}`), rapid.StringMatching(`[ab]{0,2}`)
	subject := rapid.StringMatching(`[ab*\x00]{1,3}`)
	rapid.Check(t, func(t *rapid.T) {
		txn := New().Txn(true)
		for _, n := range rapid.SliceOfNDistinct(name, 1, 10, rapid.ID).Draw(t, "records") {
			insert(txn, tableNamedKeys, &keys.NamedKey{Tenant: "t", Name: n, Context: name.Draw(t, "context")})
			insert(txn, tableBindings, &entity.WorkloadBinding{Tenant: "t", ID: n, Issuer: "i", Subject: subject.Draw(t, "bound")})
		}
		v, span := ViewInTxn(txn, 0).Tenant("t"), entity.Span{Prefix: prefix.Draw(t, "prefix"), After: prefix.Draw(t, "after")}
		a := statetest.NewApplication("t", "app", name.Draw(t, "grant")).Application
		a.PrefixGrants = []entity.PrefixGrant{{Prefix: prefix.Draw(t, "granted prefix")}}
		ungranted := func(o *keys.NamedKey) bool {
			_, granted := a.EffectiveGrant(o.Context)
			return !granted
		}
		got, want := slices.Collect(v.NamedKeyCandidates(&a, span)), slices.Collect(v.NamedKeysIn(span))
		if !slices.Equal(slices.DeleteFunc(got, ungranted), slices.DeleteFunc(want, ungranted)) {
			t.Error("wrong named keys")
		}
		b := &entity.WorkloadBinding{Tenant: "t", Issuer: "i", Subject: subject.Draw(t, "subject")}
		misses := func(other *entity.WorkloadBinding) bool { return !other.MatchesSubject(b.Subject) }
		if !slices.Equal(slices.DeleteFunc(v.BindingCandidates("i", b.Subject), misses), slices.DeleteFunc(v.IssuerBindings("i"), misses)) {
			t.Error("wrong matching bindings")
		}
		disjoint := func(other *entity.WorkloadBinding) bool { return !other.Overlaps(b) }
		if !slices.Equal(slices.DeleteFunc(v.OverlapCandidates(b), disjoint), slices.DeleteFunc(v.IssuerBindings("i"), disjoint)) {
			t.Error("wrong overlapping bindings")
		}
	})
}

func TestLoginLookupsVisitNoUnrelatedRecord(t *testing.T) {
	visits := func(records int) int64 {
		db, n := New(), new(atomic.Int64)
		edit(db, func(txn *memdb.Txn) {
			for i := range records {
				id := "A" + strings.Repeat("x", i)
				insert(txn, tableUsers, &entity.User{Tenant: "t", ID: id, Name: id})
				insert(txn, tableBindings, &entity.WorkloadBinding{Tenant: "t", ID: id, Issuer: "i", Subject: id + ":*"})
			}
			insert(txn, tableUsers, &entity.User{Tenant: "t", ID: "federated", Name: "a", Issuer: "i"})
		})
		db.CountVisits(n)
		v := NewView(db, 0).Tenant("t")
		if len(v.LocalUsersNamed(" \uff41 ")) != 1 || len(v.LocalUsersNamed("a\x00A")) != 0 || len(v.BindingCandidates("i", "A:job")) != 1 {
			t.Errorf("wrong results among %d records", records)
		}
		return n.Load()
	}
	if few, many := visits(1), visits(50); few != many {
		t.Errorf("%d visits in a small tenant, %d in a large one", few, many)
	}
}

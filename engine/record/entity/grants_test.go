package entity

import (
	"math"
	"testing"
)

func TestEffectiveGrant(t *testing.T) {
	small, large := &Budget{Records: 5, Seconds: 60}, &Budget{Records: 500, Seconds: 60}
	app := &Application{
		Grants: []Grant{{Context: "shop-cards", Decrypt: true, Budget: large}, {Context: "shop-mail", Decrypt: true}},
		PrefixGrants: []PrefixGrant{
			{Prefix: "shop-", Encrypt: true, Budget: small}, {Prefix: "shop-old", Decrypt: true, Compromised: true},
		},
	}
	for name, want := range map[string]Grant{
		"shop-cards": {Encrypt: true, Decrypt: true}, "shop-mail": {Encrypt: true, Decrypt: true}, "shop-": {Encrypt: true},
		"shop-old-1": {Encrypt: true, Decrypt: true, Compromised: true},
	} {
		got, ok := app.EffectiveGrant(name)
		if want.Context, want.Budget = name, got.Budget; !ok || got != want || *got.Budget != *small {
			t.Errorf("%s: %+v with budget %+v", name, got, got.Budget)
		}
	}
	if g, ok := app.EffectiveGrant("shop"); ok {
		t.Errorf("a name outside the prefix has grant %+v", g)
	}
}

func TestOverlappingBudgetsWithDifferentWindows(t *testing.T) {
	minute, hour := &Budget{Records: 5, Seconds: 60}, &Budget{Records: 9000, Bytes: 70, Seconds: 3600}
	huge := &Budget{Records: math.MaxUint64, Seconds: 1}
	for _, c := range []struct {
		a, b *Budget
		want Budget
	}{
		{minute, hour, Budget{Records: 300, Bytes: 70, Seconds: 3600}},
		{hour, minute, Budget{Records: 300, Bytes: 70, Seconds: 3600}},
		{minute, huge, *minute},
	} {
		app := &Application{
			Grants:       []Grant{{Context: "shop", Decrypt: true, Budget: c.b}},
			PrefixGrants: []PrefixGrant{{Decrypt: true, Budget: c.a}},
		}
		if got, _ := app.EffectiveGrant("shop"); *got.Budget != c.want {
			t.Errorf("%+v and %+v: got %+v, want budget %+v", c.a, c.b, got.Budget, c.want)
		}
	}
}

// Manifests sort grants. That must not count as a change, which only administrators may make.
func TestPatternGrantsEqualIgnoresOrder(t *testing.T) {
	a, b := PrefixGrant{Prefix: "a", Encrypt: true}, PrefixGrant{Prefix: "b", Encrypt: true}
	x, y := SecretGrant{Store: "kv", Path: "x", Read: true}, SecretGrant{Store: "kv", Path: "y", Read: true}
	stored := PatternGrants{Prefixes: []PrefixGrant{b, a}, Secrets: []SecretGrant{y, x}}
	if !stored.Equal(PatternGrants{Prefixes: []PrefixGrant{a, b}, Secrets: []SecretGrant{x, y}}) {
		t.Error("the order of grants matters")
	}
	for _, other := range []PatternGrants{{[]PrefixGrant{a, a}, stored.Secrets, nil}, {stored.Prefixes, []SecretGrant{x, x}, nil}} {
		if stored.Equal(other) || other.Equal(stored) {
			t.Errorf("%+v equals the stored grants", other)
		}
	}
}

// TestIntersect checks for each pair of grant sets that their intersection allows exactly what both allow.
func TestIntersect(t *testing.T) {
	sets := []PatternGrants{
		{},
		{
			Prefixes: []PrefixGrant{{Prefix: "", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 9}},
			Secrets:  []SecretGrant{{Store: "kv", Path: "*", Read: true, Write: true}},
		},
		{
			Prefixes: []PrefixGrant{{Prefix: "a", Encrypt: true}, {Prefix: "ab", Decrypt: true, Compromised: true}, {Prefix: "b", Manage: true, MaxKeys: 2}},
			Secrets:  []SecretGrant{{Store: "kv", Path: "a*", Read: true}, {Store: "kv", Path: "ab*", Write: true}, {Store: "kv2", Path: "*", Read: true}},
		},
		{
			Prefixes: []PrefixGrant{{Prefix: "abc", Encrypt: true, Decrypt: true, Manage: true}},
			Secrets:  []SecretGrant{{Store: "kv", Path: "abc", Read: true, Write: true}, {Store: "kv", Path: "a", Read: true}},
		},
	}
	allowed := func(p PatternGrants, name string) []bool {
		app := &Application{PrefixGrants: p.Prefixes, SecretGrants: p.Secrets}
		g, _ := app.EffectiveGrant(name)
		read, write := app.SecretAccess("kv", name)
		other, _ := app.SecretAccess("kv2", name)
		return []bool{g.Encrypt, g.Decrypt, g.Compromised, app.Manages(name), read, write, other}
	}
	for i, p := range sets {
		for j, q := range sets {
			for _, name := range []string{"a", "ab", "abc", "abcd", "ax", "b", "c"} {
				for k, got := range allowed(p.Intersect(q), name) {
					if got != (allowed(p, name)[k] && allowed(q, name)[k]) {
						t.Errorf("sets %d and %d: permission %d on %s is %v", i, j, k, name, got)
					}
				}
			}
		}
	}
	if got := sets[1].Intersect(sets[2]).Prefixes; got[len(got)-1].MaxKeys != 2 {
		t.Errorf("the higher key quota was kept: %+v", got)
	}
}

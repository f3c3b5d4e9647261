package recoverytest

import (
	"fmt"
	"reflect"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func issuerKeys(numbers ...byte) (keys []entity.IssuerKey) {
	for _, n := range numbers {
		keys = append(keys, entity.IssuerKey{ID: fmt.Sprint("jwk-", n), PublicKey: statetest.Fill(44, n)})
	}
	return keys
}

// checkWorkloads checks that a token selects at most one issuer, and a login at most one application.
func (w *world) checkWorkloads(f *facts) {
	trusted := map[[3]string]bool{}
	for _, i := range recordsOf[entity.WorkloadIssuer](f) {
		if all := f.IssuersFor(i.Issuer, i.Audience); all[0].Tenant != i.Tenant || len(all) > 1 && i.UsesDiscovery() {
			w.failf("%s shares its audience with another tenant, or although it uses discovery", i.ID)
		}
		for _, k := range i.Keys {
			key := [3]string{i.Issuer, i.Audience, string(k.PublicKey)}
			if trusted[key] {
				w.failf("%s shares a key", i.ID)
			}
			trusted[key] = true
		}
	}
	for _, b := range recordsOf[entity.WorkloadBinding](f) {
		for _, other := range f.Tenant(b.Tenant).IssuerBindings(b.Issuer) {
			if other.Application != b.Application && other.Role == b.Role && other.Overlaps(b) {
				w.failf("one login selects both %s and %s", b.ID, other.ID)
			}
		}
	}
}

// Each step gives an issuer its keys, and creates it if necessary. The issuers have the same issuer and audience.
func TestKeysMoveBetweenIssuers(t *testing.T) {
	type step struct {
		issuer string
		keys   []byte
	}
	for name, tt := range map[string]struct {
		before, lost, since []step
		want                map[string][]byte
	}{
		"a lost split": {
			before: []step{{"b", []byte{1, 2}}}, lost: []step{{"b", []byte{1}}, {"a", []byte{2}}},
			want: map[string][]byte{"a": {2}, "b": {1}},
		},
		"a lost move": {
			before: []step{{"a", []byte{1}}, {"b", []byte{2, 3}}}, lost: []step{{"b", []byte{3}}, {"a", []byte{2}}},
			want: map[string][]byte{"a": {2}, "b": {3}},
		},
		"a lost rotation to a key that is taken still revokes": {
			before: []step{{"a", []byte{1, 3}}}, lost: []step{{"a", []byte{2, 3}}}, since: []step{{"b", []byte{2}}},
			want: map[string][]byte{"a": {3}, "b": {2}},
		},
		"a lost issuer with a key that is taken": {
			lost: []step{{"a", []byte{1}}}, since: []step{{"b", []byte{1}}}, want: map[string][]byte{"b": {1}},
		},
	} {
		w := newWorld(1, &tally{accepted: map[reflect.Type]int{}})
		c := &scenario{world: w}
		play := func(s *site, steps []step) {
			for _, step := range steps {
				keys := issuerKeys(step.keys...)
				if s.view().Tenant(c.tenant).Issuer(step.issuer) != nil {
					c.mustSubmit(s, command.SetIssuerKeys{Tenant: c.tenant, Issuer: step.issuer, Keys: keys, By: c.owner(s)})
					continue
				}
				create := statetest.NewIssuer(c.tenant)
				i := &create.Issuer
				i.ID, i.Name, i.Keys, i.UpdatedBy = step.issuer, step.issuer, keys, c.owner(s)
				c.mustSubmit(s, create)
			}
		}
		failure := w.report(func() {
			primary := c.start(6)
			play(primary, tt.before)
			fork := c.promote(primary, false)
			play(primary, tt.lost)
			play(fork, tt.since)
			c.merge(fork, primary)
			got := map[string][]byte{}
			for i := range fork.view().Tenant(c.tenant).IssuersIn(entity.Span{}) {
				for _, k := range i.Keys {
					got[i.Name] = append(got[i.Name], k.PublicKey[0])
				}
			}
			if !reflect.DeepEqual(got, tt.want) {
				w.failf("got the keys %v, want %v", got, tt.want)
			}
		})
		if failure != "" {
			t.Errorf("%s: %s", name, failure)
		}
	}
}

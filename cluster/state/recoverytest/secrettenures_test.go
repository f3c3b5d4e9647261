package recoverytest

import (
	"reflect"
	"slices"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

// A request for a path belongs to the secret that served it, wherever a restore moves that secret.
func TestMovedSecretKeepsItsTenures(t *testing.T) {
	// A lowercase step runs on the lost site and an uppercase one on the survivor: Write, Delete, Merge. F is the fork.
	for _, steps := range []string{"FwWM", "FWwM", "FwWDM", "FWwDM", "FwWMDM", "wFdwM", "wFdwdwM", "FWwdwM", "wFdwMDWM"} {
		c := &scenario{world: newWorld(1, &tally{accepted: map[reflect.Type]int{}})}
		if failure := c.report(func() { c.checkTenures(steps) }); failure != "" {
			t.Errorf("%s: %s", steps, failure)
		}
	}
}

func (c *scenario) checkTenures(steps string) {
	lost := c.start(newestVersion)
	c.createStore(lost)
	survivor := lost
	served := map[int64]int64{} // the time of a request -> the creation time of its secret
	for _, step := range steps {
		map[rune]func(){
			'w': func() { c.write(lost) }, 'W': func() { c.write(survivor) },
			'd': func() { c.remove(lost) }, 'D': func() { c.remove(survivor) },
			'F': func() { survivor = c.promote(lost, false) }, 'M': func() { c.merge(survivor, lost) },
		}[step]()
		for _, s := range []*site{lost, survivor} {
			if secret := s.view().Tenant(c.tenant).Secret(statetest.Cellar, "db"); secret != nil {
				served[c.now+1] = secret.CreatedAt
			}
		}
		c.now += 2
	}
	tenant := survivor.view().Tenant(c.tenant)
	for s := range tenant.SecretsIn(statetest.Cellar, entity.Span{}) {
		for at, created := range served {
			got := slices.ContainsFunc(tenant.SecretTenures(s), func(t entity.SecretTenure) bool {
				return t.Name == statetest.Cellar+"/db" && t.From <= at && (t.To == 0 || at < t.To)
			})
			if want := created == s.CreatedAt; got != want {
				c.failf("%s has the request at %d: %t, want %t; %+v", s.Path, at, got, want, tenant.SecretTenures(s))
			}
		}
	}
}

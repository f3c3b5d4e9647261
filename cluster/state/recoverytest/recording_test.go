//go:build recording

package recoverytest

import (
	"reflect"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestRandomUpgrades supplies tools/dev/record-commands.sh with clusters that start at each protocol version and finalize
// every later one. The property test omits the oldest versions, which cannot restore in place.
func TestRandomUpgrades(t *testing.T) {
	const runsPerVersion = 3

	total := tally{accepted: map[reflect.Type]int{}}
	for version := uint32(1); version <= newestVersion; version++ {
		for run := range uint64(runsPerVersion) {
			w := newWorld(1000*uint64(version)+run, &total)
			if failure := w.report(func() { w.upgradeFrom(version) }); failure != "" {
				t.Error(failure)
			}
		}
	}
}

func (w *world) upgradeFrom(first uint32) {
	const stepsPerVersion = 200

	s := w.newSite(first)
	w.sites = []*site{s}
	for version := first; version <= newestVersion; version++ {
		if out, _ := w.apply(s, command.FinalizeVersion{Version: version}); out.Refused != 0 {
			w.failf("finalize version %d: got rejection %q, want success", version, out.Detail)
		}

		for _, create := range []generator{
			createTenant, createOwner, createUser, createContext, createTransitKey, createKey, createStore,
			createApplication, createIssuer, putSecret,
		} {
			w.applyWithinVersion(s, create)
		}
		for range stepsPerVersion {
			w.applyWithinVersion(s, oneOf(w, w.menu...))
		}
	}
}

// applyWithinVersion applies a generator's command, unless it requires or finalizes a newer protocol version.
func (w *world) applyWithinVersion(s *site, generate generator) {
	defer func() {
		if r := recover(); r != nil && r != (impossible{}) {
			panic(r)
		}
	}()

	w.now++
	c := generate(&gen{world: w, site: s, txn: s.db.Txn(false)})
	required, err := command.RequiredVersion(c)
	w.must(err)

	_, finalizes := c.(command.FinalizeVersion)
	if !finalizes && required <= s.view().Cluster().ProtocolVersion() {
		w.apply(s, c)
	}
}

// TestRandomApplicationWrites supplies key commands that an application submits, with each kind of credential.
func TestRandomApplicationWrites(t *testing.T) {
	g := newFixture()
	g.editCluster(func(c *entity.Cluster) { c.CommandVersion = newestVersion })

	app := statetest.NewApplication(tenantA, "app").Application // the creator that signingCommands names
	app.PrefixGrants = []entity.PrefixGrant{{Prefix: "ap", Encrypt: true, Manage: true, MaxKeys: 1}}
	app.SigningGrants = []entity.SigningGrant{{Context: statetest.Orchard, MaxKeys: 1}}
	g.insert("applications", &app)

	menu := append([]generator{createTransitKey}, signingCommands...)
	unknown := []command.Credential{{OpaqueToken: "unknown"}, {Binding: "unknown"}, {ClientKey: "unknown"}}
	write := func(g *gen) command.Command {
		guard := command.GuardedApplication{Tenant: tenantA, Application: app.ID, Credential: command.Credential{KeyID: app.KeyID}}
		if g.IntN(10) == 0 {
			guard.Credential = oneOf(g.world, unknown...)
		}

		inner := oneOf(g.world, menu...)(g)
		switch c := inner.(type) {
		case command.CreateTransitKey:
			g.require(c.Context.Tenant == tenantA)
			guard.Target.Context = c.Context.Name
		case command.StoreCertificates:
			c.By = app.ID
			inner = c
		}
		guard.Command = statetest.Encoded(inner)
		return guard
	}
	for range 300 {
		g.applyWithinVersion(g.site, write)
	}

	if g.accepted[reflect.TypeFor[command.GuardedApplication]()] == 0 {
		t.Error("got no accepted write, want some")
	}
}

// TestOverlapEnds supplies an offboarding whose credentials stay valid for a while.
func TestOverlapEnds(t *testing.T) {
	g := newFixture()
	g.editCluster(func(c *entity.Cluster) { c.CommandVersion = newestVersion })
	g.prepare(command.ContainUser{
		Tenant: tenantA, User: statetest.UserID(tenantA, 1), Left: true, Heir: statetest.UserID(tenantA, 2),
		OverlapSince: g.now, OverlapUntil: day,
	})

	app := statetest.AppID(tenantA)
	for _, at := range []int64{day - 1, day, day + 1} {
		g.prepare(command.ContainApplication{Tenant: tenantA, Application: app, NotBefore: at, EndOverlap: true})
		ended := g.site.view().Application(app).Overlap == nil
		if want := at >= day; ended != want {
			t.Errorf("at %d: got ended = %t, want %t", at, ended, want)
		}
	}
}

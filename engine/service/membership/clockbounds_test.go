package membership_test

import (
	"bytes"
	"crypto/ed25519"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

const farBehind, farAhead = -17 * testbed.Year, 33 * testbed.Year

func newMonthlyRotation(t *testing.T, options ...testbed.Option) *clockFixture {
	t.Helper()
	g := newClockFixture(t, options...)
	g.EditContext("user-pii", func(c *entity.Context) { c.RotationDays = 30 })
	return g
}

func (g *clockFixture) expectVersions(want uint32) {
	g.T.Helper()
	g.MustRunTasks()
	if got := g.Store.View().Tenant(g.Tenant).Context("user-pii").Versions; got != want {
		g.T.Fatalf("got %d versions, want %d", got, want)
	}
}

func TestInvariant21WrongClockRotatesNoKey(t *testing.T) {
	t.Parallel()
	for name, offset := range map[string]time.Duration{
		"far behind": farBehind, "hours behind": -20 * time.Hour, "ahead": testbed.Year, "far ahead": farAhead,
	} {
		t.Run(name, func(t *testing.T) {
			g := newMonthlyRotation(t)
			g.jump(offset)
			g.expectVersions(1)

			g.Rotate("user-pii") // a requested rotation does not wait
			g.expectVersions(2)
			g.jump(-offset)
			g.expectVersions(2)

			g.pass(29 * testbed.Day)
			g.expectVersions(2)
			g.pass(2 * testbed.Day)
			g.expectVersions(3)
			g.expectVersions(3)
		})
	}
}

func TestRotationAfterDowntimeWaitsForConfirmation(t *testing.T) {
	t.Parallel()
	g := newMonthlyRotation(t)
	g.jump(425 * testbed.Day)
	g.expectVersions(1)

	g.Check(g.confirm())
	g.expectVersions(2)
	g.expectVersions(2)
}

// departure is a developer's application, which is handed over with an overlap of one hour.
type departure struct {
	*clockFixture

	app *entity.Application
}

func newDeparture(t *testing.T) *departure {
	t.Helper()
	g := newClockFixture(t)
	g.SelfService("open")
	developer := g.NewUserSubject(g.Tenant, "leaver", entity.Developer)
	spec := applications.ApplicationSpec{Name: "mine", Grants: testbed.FullGrants("open")}
	return &departure{g, (&testbed.AppFixture{Fixture: g.Fixture}).Create(developer, spec)}
}

func (d *departure) addKey() string {
	key := d.Engine.Applications.NewClientKey(nil, &applications.ClientKeySpec{PublicKey: bytes.Repeat([]byte{1}, 32)})
	d.Propose(command.AddClientKey{Tenant: d.Tenant, Application: d.app.ID, Key: *key})
	return key.ID
}

func (d *departure) handOver() error {
	owner := d.Owner()
	in := incidents.UserIncident{Offboard: true, Overlap: time.Hour, NewOwner: owner.Subject.ID}
	_, err := d.Engine.Incidents.ContainUser(d.T.Context(), owner, d.app.CreatedBy, in, usecase.AnyPlan)
	return err
}

func TestInvariant21NoClockExtendsAnOverlap(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after, uptime time.Duration }{
		"downtime before": {before: 20 * time.Hour, uptime: time.Hour},
		"downtime during": {after: 20 * time.Hour},
		"set back":        {after: farBehind, uptime: time.Hour},
		"three days down": {before: 3 * testbed.Day, uptime: time.Hour},
		"started behind":  {before: farBehind, after: -farBehind, uptime: time.Hour},
		"started ahead":   {before: testbed.Year, after: -testbed.Year},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDeparture(t)
			key := d.addKey()
			valid := func() bool {
				d.MustRunTasks()
				return d.Engine.Authn.Application(d.app.ID).ClientKey(key) != nil
			}

			d.pass(time.Minute)
			d.jump(c.before)
			d.Check(d.handOver())
			if !valid() {
				t.Fatal("the old key was revoked at the start of the overlap")
			}

			d.jump(c.after)
			d.pass(c.uptime + time.Minute)
			if valid() {
				t.Error("the old key outlived the overlap")
			}
		})
	}
}

func TestOverlapRejectsAPostdatedCredential(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	d.jump(farAhead)
	d.addKey()
	d.jump(-farAhead)

	if err := d.handOver(); fault.Of(err) != fault.Conflict {
		t.Errorf("got %v, want a conflict", err)
	}
}

func TestInvariant21RevocationsSurviveAWrongClock(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	start := d.Now()
	revoke := func(id byte) {
		token := &entity.RevokedToken{
			Token: [32]byte{id}, Tenant: d.Tenant, Application: d.app.ID, ExpiresAt: d.Now().Add(time.Hour).UnixMilli(),
		}
		d.Check(d.Engine.Authn.RevokeToken(t.Context(), testbed.CallOf(nil), authn.Revocation{Access: token}))
	}

	revoke(1)
	d.jump(farAhead)
	revoke(2)
	if !d.Store.View().AccessRevoked([32]byte{1}, "") {
		t.Error("a fast clock dropped the revocation of a valid token")
	}

	d.pass(2 * time.Hour)
	revoke(3)
	if d.Store.View().AccessRevoked([32]byte{1}, "") {
		t.Error("the revocation of an expired token was kept")
	}

	d.jump(farBehind - farAhead)
	d.Check(d.Engine.Authn.RevokeTokens(t.Context(), d.Owner(), d.app.ID, false))
	if cutoff := time.UnixMilli(d.Engine.Authn.Application(d.app.ID).NotBefore); cutoff.Before(start) {
		t.Errorf("a slow clock revoked only the tokens from before %v", cutoff)
	}
}

func TestOverlapRejectsAClockThatIsFarAhead(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	d.jump(farAhead)
	if err := d.handOver(); fault.Of(err) != fault.Conflict {
		t.Errorf("got %v, want a conflict", err)
	}

	d.Check(d.confirm())
	d.Check(d.handOver())
}

func TestOverlapSparesReplacementsAfterTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after time.Duration }{
		"hours ahead":                 {before: 3 * time.Hour},
		"days ahead":                  {before: 3 * testbed.Day},
		"replaced while a year ahead": {after: testbed.Year},
	} {
		t.Run(name, func(t *testing.T) { checkReplacementsSurvive(t, c.before, c.after) })
	}
}

// checkReplacementsSurvive starts an overlap under a fast clock, which is set back before and after the replacement.
func checkReplacementsSurvive(t *testing.T, before, after time.Duration) {
	t.Helper()
	d := newDeparture(t)
	old := d.addKey()
	d.jump(before + after)
	d.Check(d.handOver())
	d.pass(time.Minute)
	d.jump(-before)

	spec := applications.ClientKeySpec{PublicKey: ed25519.NewKeyFromSeed(make([]byte, 32)).Public().(ed25519.PublicKey)}
	_, err := d.Engine.Applications.AddClientKey(t.Context(), d.Owner(), d.app.ID, spec)
	d.Check(err)
	d.Check(d.Engine.Authn.StartRefresh(t.Context(), d.Owner(), entity.RefreshFamily{
		ID: "fam_new", Tenant: d.Tenant, Application: d.app.ID, Hash: [32]byte{1},
		CreatedAt: d.Now().UnixMilli(), ExpiresAt: d.Now().Add(entity.RefreshLifetime).UnixMilli(),
	}))

	d.jump(-after)
	token := authn.OpaqueTokenSpec{Name: "new", Hash: [32]byte{2}, TTLSeconds: 3600}
	if _, err := d.Engine.Authn.IssueOpaqueToken(t.Context(), d.Owner(), d.app.ID, token); fault.Of(err) != fault.Conflict {
		t.Errorf("opaque token: got %v, want a conflict", err)
	}

	d.pass(5 * time.Hour)
	d.MustRunTasks()
	app := d.Engine.Authn.Application(d.app.ID)
	if app.ClientKey(old) != nil || app.ClientKey(entity.ClientKeyID(spec.PublicKey)) == nil {
		t.Errorf("got the client keys %v, want only the replacement", app.ClientKeys)
	}
	if family := d.Store.View().RefreshFamily("fam_new"); family == nil || family.Revoked {
		t.Error("the new refresh token was revoked")
	}
}

// electableStore is the store of a follower until it is elected.
type electableStore struct {
	usecase.Store

	elected atomic.Bool
}

func (s *electableStore) Leads() bool { return s.elected.Load() }

func TestFailoverDoesNotPostponeAPostdatedVersion(t *testing.T) {
	t.Parallel()
	store := &electableStore{}
	g := newMonthlyRotation(t, func(c *engine.Config) {
		store.Store = c.Store
		c.Store = store
	})
	g.jump(testbed.Year)
	g.Rotate("user-pii")
	g.jump(-testbed.Year)
	g.expectVersions(2)

	g.pass(29 * testbed.Day)
	store.elected.Store(true)
	g.expectVersions(2)
	g.pass(2 * testbed.Day)
	g.expectVersions(3)
}

func TestPostdatedVersionGetsAFullPeriod(t *testing.T) {
	t.Parallel()
	g := newMonthlyRotation(t)
	g.pass(25 * testbed.Day)
	g.jump(testbed.Year)
	g.Rotate("user-pii")
	g.jump(-testbed.Year)
	g.expectVersions(2)

	g.pass(29 * testbed.Day)
	g.expectVersions(2)
	g.pass(2 * testbed.Day)
	g.expectVersions(3)
}

func TestSlowClockRevivesNoLongLivedCredential(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t)
	family := g.Family(g.App, "fam_1", [32]byte{1})
	family.ExpiresAt = g.Now().Add(entity.RefreshLifetime).UnixMilli()
	g.Check(g.Engine.Authn.StartRefresh(t.Context(), g.Appliance(g.Tenant), family))

	user, err := g.Engine.Users.CreateUser(t.Context(), g.Owner(),
		users.UserSpec{Name: "pipeline", Roles: []entity.Role{entity.Developer}, Service: true})
	g.Check(err)
	spec := users.CredentialSpec{Hash: [32]byte{3}, Seconds: int(entity.RefreshLifetime / time.Second)}
	_, err = g.Engine.Users.IssueCredential(t.Context(), g.Owner(), user.ID, spec)
	g.Check(err)
	if g.Engine.Authn.SessionSubject(spec.Hash) == nil {
		t.Fatal("the new service credential does not work")
	}

	g.pass(entity.RefreshLifetime + testbed.Day)
	g.jump(-10 * testbed.Day)
	if g.Engine.Authn.SessionSubject(spec.Hash) != nil {
		t.Error("the expired service credential works again")
	}

	err = g.Engine.Authn.RotateRefresh(t.Context(), testbed.CallOf(nil), authn.RefreshRotation{
		Family: family.ID, Presented: [32]byte{1}, Next: [32]byte{2}, ExpiresAt: g.Now().Add(entity.RefreshLifetime),
	})
	if fault.Of(err) != fault.Unavailable {
		t.Errorf("the expired refresh token: got %v, want an error about the clock", err)
	}
}

func TestOverlapUnderAConfirmedFastClockEndsWithTheCorrection(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	key := d.addKey()
	d.jump(testbed.Year)
	d.Check(d.confirm())
	d.Check(d.handOver())

	d.jump(-testbed.Year)
	d.Check(d.confirm())
	d.MustRunTasks()
	if d.Engine.Authn.Application(d.app.ID).ClientKey(key) != nil {
		t.Error("the old key stays valid for another year")
	}
}

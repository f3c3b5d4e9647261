package membership_test

import (
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

func TestPurgeSparesAnApprovedDeviceLogin(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t)
	user := g.NewUserSubject(g.Tenant, "idle", entity.Developer)
	g.pass(usecase.SessionIdle + time.Minute)

	device := entity.Device{
		Hash: [32]byte{1}, UserCode: "CODE-1", State: entity.DevicePending,
		CreatedAt: g.Now().UnixMilli(), ExpiresAt: g.Now().Add(10 * time.Minute).UnixMilli(),
	}
	g.Propose(command.CreateDevice{Device: device})
	g.Propose(command.DecideDevice{
		UserCode: device.UserCode, Tenant: g.Tenant, User: user.ID, Approve: true, At: device.CreatedAt,
	})

	g.Check(g.Engine.Users.PurgeExpired(t.Context()))
	if g.Store.View().Device(device.Hash) == nil {
		t.Error("the approved device login was deleted")
	}

	g.pass(11 * time.Minute)
	g.Check(g.Engine.Users.PurgeExpired(t.Context()))
	if g.Store.View().Session(user.Session) != nil {
		t.Error("the expired session is still stored")
	}
}

// scanCounter is a store that counts the scans of all sessions.
type scanCounter struct {
	usecase.Store

	scans atomic.Int64
}

type countedView struct {
	usecase.View

	scans *atomic.Int64
}

func (s *scanCounter) View() usecase.View { return countedView{s.Store.View(), &s.scans} }

func (v countedView) Sessions() []*entity.Session {
	v.scans.Add(1)
	return v.View.Sessions()
}

func TestPurgeScansAgainWhenALoginIsDue(t *testing.T) {
	t.Parallel()
	store := &scanCounter{}
	g := newClockFixture(t, func(c *engine.Config) {
		store.Store = c.Store
		c.Store = store
	})
	user := g.NewUserSubject(g.Tenant, "idle", entity.Developer)
	store.scans.Store(0)

	for _, wait := range []time.Duration{usecase.SessionIdle - 40*time.Minute, time.Minute, time.Minute, 40 * time.Minute} {
		g.pass(wait)
		g.Check(g.Engine.Users.PurgeExpired(t.Context()))
	}

	if scans := store.scans.Load(); scans != 2 {
		t.Errorf("got %d scans, want only the first and the last", scans)
	}
	if g.Store.View().Session(user.Session) != nil {
		t.Error("the expired session is still stored")
	}
}

func TestReplacementTokenToleratesClockSkew(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	d.Frozen.Store(d.Now().UnixNano())
	d.Check(d.handOver())
	d.Frozen.Add(int64(-3 * time.Second))

	spec := authn.OpaqueTokenSpec{Name: "new", Hash: [32]byte{1}, TTLSeconds: 86400}
	_, err := d.Engine.Authn.IssueOpaqueToken(t.Context(), d.Owner(), d.app.ID, spec)
	d.Check(err)
	d.Frozen.Store(0)

	for _, wait := range []time.Duration{0, 2 * time.Hour} {
		d.pass(wait)
		d.MustRunTasks()
		if _, err := d.Engine.Authn.OpaqueSubject(spec.Hash); err != nil {
			t.Errorf("after %v: got %v, want a valid token", wait, err)
		}
	}
}

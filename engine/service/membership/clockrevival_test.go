package membership_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

func TestClockSetBackRevivesNoSession(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]time.Duration{"idle": usecase.SessionIdle, "expired": testbed.Year} {
		t.Run(name, func(t *testing.T) {
			g := newClockFixture(t)
			old := g.NewUserSubject(g.Tenant, "before", entity.Operator)
			g.pass(step + time.Minute)
			current := g.NewUserSubject(g.Tenant, "current", entity.Operator)
			g.Check(g.Engine.Users.PurgeExpired(t.Context()))
			if g.Engine.Authn.SessionSubject(current.Session) == nil {
				t.Error("a valid session was deleted")
			}

			g.jump(-step)
			if g.Engine.Authn.SessionSubject(old.Session) != nil {
				t.Error("the session works again")
			}

			operator := g.NewUserSubject(g.Tenant, "after", entity.Operator)
			g.Check(g.Engine.Users.PurgeExpired(t.Context()))
			g.Check(g.Engine.Membership.ConfirmClock(t.Context(), testbed.CallOf(operator)))
		})
	}
}

func TestRepeatedHoursReviveNoToken(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	issue := func(name string) (works func() bool) {
		spec := authn.OpaqueTokenSpec{Name: name, Hash: [32]byte{name[0]}, TTLSeconds: 3600}
		_, err := d.Engine.Authn.IssueOpaqueToken(t.Context(), d.Owner(), d.app.ID, spec)
		d.Check(err)
		return func() bool {
			_, err := d.Engine.Authn.OpaqueSubject(spec.Hash)
			return err == nil
		}
	}

	d.pass(2 * time.Hour)
	oldWorks := issue("old")
	d.pass(8 * time.Hour)
	if d.Engine.Authn.ClockSetBack() {
		t.Error("a setback is reported before the step")
	}

	d.jump(-10 * time.Hour)
	if !d.Engine.Authn.ClockSetBack() {
		t.Error("the setback is not reported")
	}
	if newWorks := issue("new"); !newWorks() {
		t.Error("a new token is rejected")
	}

	for range 8 {
		if oldWorks() {
			t.Fatal("the expired token works again")
		}
		d.pass(30 * time.Minute)
	}
}

func TestExpiredInvitationIsDeleted(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t)
	invitation := entity.Invitation{
		ID: "invitation_1", Tenant: g.Tenant, Hash: [32]byte{1}, Roles: []entity.Role{entity.Developer},
		CreatedBy: g.Owner().Subject.ID, CreatedAt: g.Now().UnixMilli(), ExpiresAt: g.Now().Add(time.Hour).UnixMilli(),
	}
	g.Propose(command.CreateInvitation{Invitation: invitation})

	for _, want := range []bool{true, false} {
		g.pass(40 * time.Minute)
		g.Check(g.Engine.Users.PurgeExpired(t.Context()))
		if stored := g.Store.View().Invitation(invitation.Hash) != nil; stored != want {
			t.Errorf("stored is %v, want %v", stored, want)
		}
	}
}

func TestFastClockRevokesATokenThatSeemsExpired(t *testing.T) {
	t.Parallel()
	d := newDeparture(t)
	token := &entity.RevokedToken{
		Token: [32]byte{1}, Tenant: d.Tenant, Application: d.app.ID, ExpiresAt: d.Now().Add(time.Hour).UnixMilli(),
	}

	d.jump(3 * time.Hour)
	d.Check(d.Engine.Authn.RevokeToken(t.Context(), testbed.CallOf(nil), authn.Revocation{Access: token}))
	if !d.Store.View().AccessRevoked(token.Token, "") {
		t.Error("the revocation was not stored")
	}
}

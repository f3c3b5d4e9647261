package membership_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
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
			g.jump(-step)
			if g.Engine.Authn.SessionSubject(old.Session) != nil {
				t.Error("the session works again")
			}

			operator := g.NewUserSubject(g.Tenant, "after", entity.Operator)
			g.Check(g.Engine.Membership.ConfirmClock(t.Context(), testbed.CallOf(operator)))
		})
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

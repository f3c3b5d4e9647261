package engine_test

import (
	"context"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestRegisterKeepsVersion4Revocation(t *testing.T) {
	t.Parallel()
	k, ctx := newVersion4Fixture(t), t.Context()
	k.selfService("open")
	developer := k.newUserSubject(k.tenant, "de", entity.Developer)
	spec := iam.RegisterSpec{Name: "job", Contexts: []string{"open"}}
	first, err := k.engine.RegisterApplication(ctx, callOf(developer), spec)
	k.check(err)
	id := first.Application.ID
	k.check(k.engine.RevokeTokens(ctx, callOf(developer), id))
	wantError(t, errorOf(k.engine.RegisterApplication(ctx, callOf(developer), spec)), fault.Conflict, "client-key add "+id)
	k.check(errorOf(k.engine.AddClientKey(ctx, callOf(developer), id, *newClientKeySpec(1))))
	k.check(errorOf(k.engine.RegisterApplication(ctx, callOf(developer), spec)))
}

func TestRegisterKeepsDeletion(t *testing.T) {
	t.Parallel()
	a, ctx := newAppFixture(t), t.Context()
	for _, c := range []struct{ name, environment, argument string }{
		{"job", "development", "job"}, {"my task", "", `"my task"`}, {"$cafe\u0301", "development", "NAME"},
	} {
		app := iam.ApplicationSpec{Name: c.name, Environment: c.environment}
		a.check(a.engine.DeleteApplication(ctx, callOf(a.admin), a.create(a.developer, app).ID))
		// The SDKs would respond to Forbidden for user-pii by creating the application without grants.
		spec := iam.RegisterSpec{Name: c.name, Contexts: []string{"open", "user-pii"}}
		wantError(t, errorOf(a.engine.RegisterApplication(ctx, callOf(a.developer), spec)), fault.Conflict,
			"'cryptoserve app create "+c.argument+" --team default --environment development --grant open --save'")
		spec.Contexts = []string{"open"}
		a.check(errorOf(a.engine.RegisterApplication(ctx, callOf(a.other), spec)))
		a.create(a.developer, app)
		a.check(errorOf(a.engine.RegisterApplication(ctx, callOf(a.developer), spec)))
	}
}

// overtakenStore commits another command just before each proposal.
type overtakenStore struct {
	*spyStore
	first command.Command
}

func (s overtakenStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if out, err := s.spyStore.Propose(ctx, s.first); err != nil {
		return out, err
	}
	return s.spyStore.Propose(ctx, c)
}

func TestDeveloperCannotRemoveConcurrentBudget(t *testing.T) {
	t.Parallel()
	a, limited := newAppFixture(t), fullGrants("open")
	limited[0].Budget = &entity.Budget{Records: 10, Seconds: 60}
	limit := command.ChangeApplication{Tenant: a.tenant, Application: a.mine.ID, Grants: limited, Before: a.mine.Grants}
	e, err := engine.New(engine.Config{HSM: a.hsm, Store: overtakenStore{a.store, limit}, Audit: a.audit, Now: a.now})
	a.check(err)
	defer e.Close()
	_, err = e.ChangeApplication(t.Context(), callOf(a.developer), a.mine.ID, iam.ApplicationChange{Grants: a.mine.Grants, Before: limited})
	wantError(t, err, fault.Conflict, "grants")
}

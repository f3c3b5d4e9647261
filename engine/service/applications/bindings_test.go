package applications_test

import (
	"fmt"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
)

func TestBindingOptionsAreGuarded(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	developer := w.User(entity.Developer)
	issuer := applications.IssuerSpec{
		Name: "ci", Issuer: "https://ci.example.org", Audience: "keys",
		Keys: applications.KeySource{Static: []entity.IssuerKey{{PublicKey: []byte{1}}}},
	}
	w.must(testbed.ErrorOf(w.Engine.Applications.CreateIssuer(ctx, testbed.CallOf(w.owner), issuer)))
	app, err := w.Engine.Applications.CreateApplication(ctx, testbed.CallOf(developer), applications.ApplicationSpec{Name: "mine"})
	w.must(err)
	for i, lifetime := range []entity.LoginLifetime{{TTLSeconds: 3601}, {MaxTTLSeconds: 86401}, {TTLSeconds: 1, Periodic: true}} {
		spec := entity.BindingSpec{Issuer: "ci", Subject: fmt.Sprint("job:", i), Lifetime: lifetime}
		_, err := w.Engine.Applications.CreateBinding(ctx, testbed.CallOf(developer), app.ID, spec)
		testbed.WantError(t, err, fault.Forbidden, "only administrators")
		w.must(testbed.ErrorOf(w.Engine.Applications.CreateBinding(ctx, testbed.CallOf(w.owner), app.ID, spec)))
	}
	w.must(testbed.ErrorOf(w.Engine.Applications.CreateBinding(ctx, testbed.CallOf(developer), app.ID, entity.BindingSpec{
		Issuer: "ci", Subject: "job:3", Lifetime: entity.LoginLifetime{TTLSeconds: 3600, MaxTTLSeconds: 86400},
	})))

	earlier, err := engine.New(engine.Config{HSM: w.HSM, Store: testbed.Version3Store{SpyStore: w.Store}, AuditLog: w.Audit, Now: w.Now})
	w.must(err)
	defer earlier.Close()
	for _, spec := range []entity.BindingSpec{
		{Issuer: "ci", Subject: "job:*"}, {Issuer: "ci", Subject: "other", Lifetime: entity.LoginLifetime{TTLSeconds: 1}},
	} {
		_, err := earlier.Applications.CreateBinding(ctx, testbed.CallOf(w.owner), w.App.ID, spec)
		testbed.WantError(t, err, fault.Conflict, "cluster finalise 6")
	}
	issuer.Name, issuer.Keys.Static = "second", []entity.IssuerKey{{PublicKey: []byte{2}}}
	_, err = earlier.Applications.CreateIssuer(ctx, testbed.CallOf(w.owner), issuer)
	testbed.WantError(t, err, fault.Conflict, "cluster finalise 6")
}

package applications_test

import (
	"fmt"
	"testing"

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
}

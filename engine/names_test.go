package engine_test

import (
	"errors"
	"testing"

	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
)

// No new record can be named like an ID, which a command would resolve to a different record.
func TestNamesCannotLookLikeIDs(t *testing.T) {
	t.Parallel()
	w, ctx := newFixture(t), t.Context()
	owner := w.owner().Subject.ID
	user := iam.UserSpec{Name: owner, Roles: []entity.Role{entity.Viewer}}
	hold := &auditquery.HoldSpec{Name: "hold_0123456789abcdef", Reason: "test", From: w.now()}
	for what, err := range map[string]error{
		"application":  errorOf(w.engine.CreateApplication(ctx, w.owner(), iam.ApplicationSpec{Name: w.app.ID})),
		"registration": errorOf(w.engine.RegisterApplication(ctx, w.owner(), iam.RegisterSpec{Name: w.app.ID})),
		"user":         errorOf(w.engine.CreateUser(ctx, w.owner(), user)),
		"audit hold":   errorOf(w.engine.SetAuditHold(ctx, w.owner(), hold)),
	} {
		if !errors.Is(err, fault.Malformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
	info, err := w.signIn(func(i *iam.Identity) { i.Email, i.Name, i.Roles = "", owner, user.Roles })
	if err != nil || info.User.Name == owner {
		t.Errorf("user of an identity provider: %+v, %v", info.User, err)
	}
}

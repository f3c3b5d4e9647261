package engine_test

import (
	"errors"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/users"
)

// No new record can be named like an ID, which a command would resolve to a different record.
func TestNamesCannotLookLikeIDs(t *testing.T) {
	t.Parallel()
	w, ctx := testbed.New(t), t.Context()
	owner := w.Owner().Subject.ID
	user := users.UserSpec{Name: owner, Roles: []entity.Role{entity.Viewer}}
	hold := &auditquery.HoldSpec{Name: "hold_0123456789abcdef", Reason: "test", From: w.Now()}
	for what, err := range map[string]error{
		"application":  testbed.ErrorOf(w.Engine.Applications.CreateApplication(ctx, w.Owner(), applications.ApplicationSpec{Name: w.App.ID})),
		"registration": testbed.ErrorOf(w.Engine.Applications.RegisterApplication(ctx, w.Owner(), applications.RegisterSpec{Name: w.App.ID})),
		"user":         testbed.ErrorOf(w.Engine.Users.CreateUser(ctx, w.Owner(), user)),
		"audit hold":   testbed.ErrorOf(w.Engine.Audit.SetAuditHold(ctx, w.Owner(), hold)),
	} {
		if !errors.Is(err, fault.Malformed) {
			t.Errorf("%s: got %v, want %v", what, err, fault.Malformed)
		}
	}
	info, err := w.SignIn(func(i *users.Identity) { i.Email, i.Name, i.Roles = "", owner, user.Roles })
	if err != nil || info.User.Name == owner {
		t.Errorf("user of an identity provider: %+v, %v", info.User, err)
	}
}

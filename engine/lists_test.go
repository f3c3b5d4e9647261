package engine_test

import (
	"reflect"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/keyversions"
	"cryptoserve/engine/usecase"
)

// Paginating with cursors yields the same items, in the same order, as the full list.
func TestCursorsOfLists(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	owner := w.UserNamed("ann", entity.Owner)
	w.UserNamed("ben", entity.Viewer)
	for range 2 {
		if _, err := w.Engine.Contexts.RotateContext(ctx, owner, "user-pii"); err != nil {
			t.Fatal(err)
		}
		w.SignedIn(w.CurrentUser(owner.Subject.ID))
	}
	call := func() *usecase.Call { return testbed.CallOf(owner.Subject) }
	compare := func(name string, least int, whole, followed any) {
		t.Helper()
		if n := reflect.ValueOf(whole).Len(); n < least || !reflect.DeepEqual(whole, followed) {
			t.Errorf("%s: the whole list has %d items, want %d at least; the cursors lead to\n%+v\nand not to\n%+v", name, n, least, followed, whole)
		}
	}
	users, err := testbed.ListAll(w.Engine.Users.Users)(ctx, call())
	if err != nil {
		t.Fatal(err)
	}
	compare("users", 2, users, testbed.FollowCursors(t, func(p usecase.Range) (usecase.List[*entity.User], error) { return w.Engine.Users.Users(ctx, call(), p) }))
	sessions, err := testbed.ListAll(w.Engine.Users.Sessions)(ctx, call())
	if err != nil {
		t.Fatal(err)
	}
	compare("sessions", 3, sessions, testbed.FollowCursors(t, func(p usecase.Range) (usecase.List[*entity.Session], error) {
		return w.Engine.Users.Sessions(ctx, call(), p)
	}))
	versions, err := testbed.ListAllOf(w.Engine.KeyVersions.ContextVersions)(ctx, call(), "user-pii")
	if err != nil {
		t.Fatal(err)
	}
	compare("versions", 3, versions, testbed.FollowCursors(t, func(p usecase.Range) (usecase.List[keyversions.VersionInfo], error) {
		return w.Engine.KeyVersions.ContextVersions(ctx, call(), "user-pii", p)
	}))
	if _, err := w.Engine.KeyVersions.ContextVersions(ctx, call(), "user-pii", usecase.Range{After: "x"}); fault.Of(err) != fault.Malformed {
		t.Errorf("a cursor of another list: %v", err)
	}
}

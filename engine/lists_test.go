package engine_test

import (
	"context"
	"reflect"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// listAll adapts a paginated list operation to return all items.
func listAll[T any](
	list func(context.Context, *usecase.Call, usecase.Range) (usecase.List[T], error),
) func(context.Context, *usecase.Call) ([]T, error) {
	return func(ctx context.Context, c *usecase.Call) ([]T, error) { return collect(list(ctx, c, usecase.Range{})) }
}

// listAllOf is listAll for operations that take a name.
func listAllOf[T any](
	list func(context.Context, *usecase.Call, string, usecase.Range) (usecase.List[T], error),
) func(context.Context, *usecase.Call, string) ([]T, error) {
	return func(ctx context.Context, c *usecase.Call, name string) ([]T, error) {
		return collect(list(ctx, c, name, usecase.Range{}))
	}
}

func collect[T any](list usecase.List[T], err error) ([]T, error) {
	if err != nil {
		return nil, err
	}
	items := []T{}
	for _, item := range list {
		items = append(items, item)
	}
	return items, nil
}

// followCursors reads a list one item per page.
func followCursors[T any](t *testing.T, list func(usecase.Range) (usecase.List[T], error)) []T {
	t.Helper()
	items, after := []T{}, ""
	for {
		rest, err := list(usecase.Range{After: after})
		if err != nil {
			t.Fatal(err)
		}
		before := after
		for at, item := range rest {
			items, after = append(items, item), at
			break
		}
		if after == before {
			return items
		}
	}
}

// Paginating with cursors yields the same items, in the same order, as the full list.
func TestCursorsOfLists(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	ctx := t.Context()
	owner := w.userNamed("ann", entity.Owner)
	w.userNamed("ben", entity.Viewer)
	for range 2 {
		if _, err := w.engine.RotateContext(ctx, owner, "user-pii"); err != nil {
			t.Fatal(err)
		}
		w.signedIn(w.currentUser(owner.Subject.ID))
	}
	call := func() *usecase.Call { return callOf(owner.Subject) }
	compare := func(name string, least int, whole, followed any) {
		t.Helper()
		if n := reflect.ValueOf(whole).Len(); n < least || !reflect.DeepEqual(whole, followed) {
			t.Errorf("%s: the whole list has %d items, want %d at least; the cursors lead to\n%+v\nand not to\n%+v", name, n, least, followed, whole)
		}
	}
	users, err := listAll(w.engine.Users)(ctx, call())
	if err != nil {
		t.Fatal(err)
	}
	compare("users", 2, users, followCursors(t, func(p usecase.Range) (usecase.List[*entity.User], error) { return w.engine.Users(ctx, call(), p) }))
	sessions, err := listAll(w.engine.Sessions)(ctx, call())
	if err != nil {
		t.Fatal(err)
	}
	compare("sessions", 3, sessions, followCursors(t, func(p usecase.Range) (usecase.List[*entity.Session], error) {
		return w.engine.Sessions(ctx, call(), p)
	}))
	versions, err := listAllOf(w.engine.ContextVersions)(ctx, call(), "user-pii")
	if err != nil {
		t.Fatal(err)
	}
	compare("versions", 3, versions, followCursors(t, func(p usecase.Range) (usecase.List[engine.VersionInfo], error) {
		return w.engine.ContextVersions(ctx, call(), "user-pii", p)
	}))
	if _, err := w.engine.ContextVersions(ctx, call(), "user-pii", usecase.Range{After: "x"}); fault.Of(err) != fault.Malformed {
		t.Errorf("a cursor of another list: %v", err)
	}
}

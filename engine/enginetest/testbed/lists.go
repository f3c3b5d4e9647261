package testbed

import (
	"context"
	"testing"

	"cryptoserve/engine/usecase"
)

// ListAll adapts a paginated list operation to return all items.
func ListAll[T any](
	list func(context.Context, *usecase.Call, usecase.Range) (usecase.List[T], error),
) func(context.Context, *usecase.Call) ([]T, error) {
	return func(ctx context.Context, c *usecase.Call) ([]T, error) { return collect(list(ctx, c, usecase.Range{})) }
}

// ListAllOf is ListAll for operations that take a name.
func ListAllOf[T any](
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

// FollowCursors reads a list one item per page.
func FollowCursors[T any](t *testing.T, list func(usecase.Range) (usecase.List[T], error)) []T {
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

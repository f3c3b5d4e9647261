package usecase

import (
	"iter"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

// List is what a use case lists, in order, each item with the cursor that continues behind it. The items are read from one state of
// the records while the caller takes them, so a list needs little memory, however long it is. A cursor names a place in the order
// and not a record: it stays right when records are added and removed, the one that it came with too.
type List[T any] = iter.Seq2[string, T]

// Range is the part of a list that a caller wants: what comes behind the item with the cursor After, of names that begin with Prefix.
// The zero Part is the whole list.
type Range = directory.Span

// Read carries out a use case that only reads: find runs once a user is authorized.
func Read[T any](b *Base, c *Call, action rbac.Action, resource string, find func() (T, error)) (T, error) {
	r := c.Begin(action)
	r.Resource = resource
	_, err := b.AuthorizeUser(c, action)
	var found, none T
	if err == nil {
		found, err = find()
	}
	if err := b.Finish(c, &r, err); err != nil {
		return none, err
	}
	return found, nil
}

// ListRecords carries out a use case that lists records of the subject's tenant for users.
func ListRecords[T any](b *Base, c *Call, action rbac.Action, find func(View, TenantView) List[T]) (List[T], error) {
	return Read(b, c, action, "", func() (List[T], error) {
		view := b.Store.View()
		return find(view, view.Tenant(c.Subject.Tenant)), nil
	})
}

// ListOf makes a list of records. Those without a cursor are left out.
func ListOf[R any](records iter.Seq[R], cursor func(R) string) List[R] {
	return func(yield func(string, R) bool) {
		for r := range records {
			if at := cursor(r); at != "" && !yield(at, r) {
				return
			}
		}
	}
}

// MapList maps the items of a list.
func MapList[R, T any](list List[R], convert func(R) T) List[T] {
	return func(yield func(string, T) bool) {
		for at, r := range list {
			if !yield(at, convert(r)) {
				return
			}
		}
	}
}

// UnexpiredCursor is the cursor of a record that is listed until it expires.
func UnexpiredCursor(id string, expiresAt, now int64) string {
	if expiresAt <= now {
		return ""
	}
	return id
}

// IDCursor is the cursor of a record in a list by id, of which only those are wanted whose name begins with a prefix.
func IDCursor(id, name, prefix string) string {
	if !strings.HasPrefix(name, prefix) {
		return ""
	}
	return id
}

// SortedList makes a list of a few items that no index has in order: that of their cursors.
func SortedList[T any](items []T, after string, cursor func(T) string) List[T] {
	slices.SortFunc(items, func(a, b T) int { return strings.Compare(cursor(a), cursor(b)) })
	return ListOf(slices.Values(items), func(t T) string {
		if at := cursor(t); at > after {
			return at
		}
		return ""
	})
}

// ErrCursor refuses a cursor that no list has given.
var ErrCursor = fault.BadField("after", "is not what the list before gave as next")

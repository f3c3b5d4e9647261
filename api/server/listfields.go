package server

import (
	"slices"
	"strings"
	"unicode/utf8"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/keyversions"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/tenants"
)

// listFields declares how the lists of one item type are searched, sorted and filtered. The functions run for every
// item, so they must be cheap, and they may read only what the response shows.
type listFields[T any] struct {
	contains func(T, substring) bool
	sorts    map[string]func(T) sortKey
	filters  map[string]func(T) string // by query parameter
	order    func(T) sortKey           // the default order, if the engine's cursors do not sort as text
}

// fieldsOf returns the declaration for an item type. A list without one can only be counted.
func fieldsOf[T any]() *listFields[T] {
	for _, declared := range listDeclarations {
		if f, ok := declared.(*listFields[T]); ok {
			return f
		}
	}
	return new(listFields[T])
}

var listDeclarations = []any{
	namedList(func(a *entity.Application) string { return a.Name }).
		searching(func(a *entity.Application, s substring) bool { return s.in(a.Name) || a.ID == string(s) }).
		withFilter("team", func(a *entity.Application) string { return a.Team }).
		withFilter("environment", func(a *entity.Application) string { return a.Environment }).
		withFilter("status", func(a *entity.Application) string { return a.Status.String() }).
		withTime("created_at", func(a *entity.Application) int64 { return a.CreatedAt }),
	namedList(func(c contexts.ListedContext) string { return c.Record.Name }).
		withText("algorithm", func(c contexts.ListedContext) string { return string(c.Record.Algorithm) }).
		withFilter("status", func(c contexts.ListedContext) string { return c.Record.Status.String() }).
		withTime("created_at", func(c contexts.ListedContext) int64 { return c.Record.CreatedAt }),
	namedList(func(k namedkeys.ListedKey) string { return k.Record.Name }).
		withFilter("context", func(k namedkeys.ListedKey) string { return k.Record.Context }).
		withText("purpose", func(k namedkeys.ListedKey) string { return k.Record.Purpose.String() }).
		withText("algorithm", func(k namedkeys.ListedKey) string { return string(k.Record.Algorithm) }).
		withFilter("status", func(k namedkeys.ListedKey) string { return keyStatus(k.Record) }).
		withTime("created_at", func(k namedkeys.ListedKey) int64 { return k.Record.CreatedAt }),
	namedList(func(u *entity.User) string { return u.Name }).
		searching(func(u *entity.User, s substring) bool {
			return s.in(u.Name) || s.in(u.DisplayName) || s.in(u.Email) || u.ID == string(s)
		}).
		withFilter("status", func(u *entity.User) string { return u.Status.String() }).
		withTime("created_at", func(u *entity.User) int64 { return u.CreatedAt }),
	namedList(func(p *entity.Policy) string { return p.Name }).
		withTime("created_at", func(p *entity.Policy) int64 { return p.CreatedAt }),
	namedList(func(t tenants.ListedTenant) string { return t.Record.Name }).
		withTime("created_at", func(t tenants.ListedTenant) int64 { return t.Record.CreatedAt }),
	namedList(func(i *entity.WorkloadIssuer) string { return i.Name }).
		withTime("updated_at", func(i *entity.WorkloadIssuer) int64 { return i.UpdatedAt }),
	namedList(func(h *entity.AuditHold) string { return h.Name }),
	namedList(func(c applications.ListedKMIPClient) string { return c.Record.Name }).
		withText("status", func(c applications.ListedKMIPClient) string { return c.Record.Status.String() }),
	namedList(func(s secrets.Store) string { return s.Record.Name }).
		withTime("created_at", func(s secrets.Store) int64 { return s.Record.CreatedAt }),
	namedList(func(e secrets.Entry) string { return e.Name }).
		withTime("updated_at", func(e secrets.Entry) int64 { return e.UpdatedAt }),
	newList[kmipobjects.Listed]().
		searching(func(o kmipobjects.Listed, s substring) bool {
			return s.in(o.Record.Path) || slices.ContainsFunc(o.Record.KMIP.Names, func(n entity.ObjectName) bool { return s.in(n.Value) })
		}).
		withText("store", func(o kmipobjects.Listed) string { return o.Record.Store }).
		withText("type", func(o kmipobjects.Listed) string { return o.Record.KMIP.Type.String() }).
		withTime("created_at", func(o kmipobjects.Listed) int64 { return o.Record.CreatedAt }),
	newList[*entity.Approval]().
		withTime("created_at", func(a *entity.Approval) int64 { return a.CreatedAt }).
		withTime("expires_at", func(a *entity.Approval) int64 { return a.ExpiresAt }),
	&listFields[keyversions.VersionInfo]{order: func(v keyversions.VersionInfo) sortKey {
		return sortKey{Text: v.Record.KeyName + " " + v.Record.Context, Number: -int64(v.Record.Number)}
	}},
}

func newList[T any]() *listFields[T] {
	return &listFields[T]{sorts: map[string]func(T) sortKey{}, filters: map[string]func(T) string{}}
}

// namedList declares a list that is searched and sorted by name.
func namedList[T any](name func(T) string) *listFields[T] {
	return newList[T]().withText("name", name).searching(func(item T, s substring) bool { return s.in(name(item)) })
}

func (f *listFields[T]) searching(contains func(T, substring) bool) *listFields[T] {
	f.contains = contains
	return f
}

// withText adds a sort field.
func (f *listFields[T]) withText(name string, value func(T) string) *listFields[T] {
	f.sorts[name] = func(item T) sortKey { return sortKey{Text: foldCase(value(item))} }
	return f
}

// withTime adds a sort field.
func (f *listFields[T]) withTime(name string, value func(T) int64) *listFields[T] {
	f.sorts[name] = func(item T) sortKey { return sortKey{Number: value(item)} }
	return f
}

// withFilter adds a sort field that is also a query parameter.
func (f *listFields[T]) withFilter(name string, value func(T) string) *listFields[T] {
	f.filters[name] = value
	return f.withText(name, value)
}

// substring is a search term after foldCase.
type substring string

func (s substring) in(text string) bool { return strings.Contains(foldCase(text), string(s)) }

// foldCase maps all cases of a letter to one. It does not allocate for lowercase ASCII.
func foldCase(text string) string {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf { // some letters, such as sigma, have two lowercase forms
			return strings.ToLower(strings.ToUpper(text))
		}
	}
	return strings.ToLower(text)
}

package memdb

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	released "github.com/hashicorp/go-memdb"
)

type row struct{ group, id, name, tag string }

type fields func(*row) []any

func (f fields) FromArgs(args ...any) (key []byte, _ error) {
	for _, a := range args {
		key = fmt.Appendf(key, "%s\x00", a)
	}
	return key, nil
}

func (f fields) PrefixFromArgs(args ...any) ([]byte, error) { return f.FromArgs(args...) }

func (f fields) FromObject(r any) (bool, []byte, error) {
	parts := f(r.(*row))
	key, err := f.FromArgs(parts...)
	return parts[0] != "", key, err
}

var byID = fields(func(r *row) []any { return []any{r.group, r.id} })

type words struct{ fields }

func (words) FromObject(r any) (bool, [][]byte, error) {
	return true, [][]byte{[]byte(r.(*row).name + "\x00"), []byte(r.(*row).tag + "\x00")}, nil
}

func drain(it interface{ Next() any }) (rows []any) {
	for r := it.Next(); r != nil; r = it.Next() {
		rows = append(rows, r)
	}
	return rows
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Nodes of a released version must compute the same state, so every query must return what their library returns.
func TestResultsEqualThoseOfTheReleasedLibrary(t *testing.T) {
	t.Run("open", func(t *testing.T) { compareWithReleasedLibrary(t, nil) })
	t.Run("packed", func(t *testing.T) { compareWithReleasedLibrary(t, rowPacking(true)) })
}

func compareWithReleasedLibrary(t *testing.T, packing *Packing) {
	t.Helper()
	same := func(a, b any) bool { return a == b || packing != nil && reflect.DeepEqual(a, b) }
	indexes := map[string]*IndexSchema{
		"id":    {Unique: true, Indexer: byID, Packing: packing},
		"name":  {Unique: true, Indexer: fields(func(r *row) []any { return []any{r.group, r.name} })},
		"tag":   {Indexer: fields(func(r *row) []any { return []any{r.tag, r.name} })},
		"words": {Indexer: words{}},
	}
	table := &released.TableSchema{Name: "t", Indexes: map[string]*released.IndexSchema{}}
	for name, x := range indexes {
		table.Indexes[name] = &released.IndexSchema{Name: name, Unique: x.Unique, AllowMissing: true, Indexer: x.Indexer}
	}
	db, model := must(New(Schema{"t": indexes})), must(released.NewMemDB(&released.DBSchema{Tables: map[string]*released.TableSchema{"t": table}}))
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	number := func() string { return fmt.Sprint(random.IntN(500)) }
	var later []func() // compares iterators and snapshots after further writes
	query := func(a *Txn, b *released.Txn) {
		by := pick("id", "name", "tag", "words") + pick("", prefixSuffix)
		args := []any{pick("A", "a", "b", "c", "z"), number()}[:random.IntN(3)]
		if got, want := must(a.First("t", by, args...)), must(b.First("t", by, args...)); !same(got, want) {
			t.Fatalf("First by %s %v: got %v, want %v", by, args, got, want)
		}
		if got, want := must(a.Count("t", by, "", args...)), len(drain(must(b.Get("t", by, args...)))); got != want {
			t.Fatalf("Count by %s %v: got %d, want %d", by, args, got, want)
		}
		kind := random.IntN(3)
		got := must([]func(string, string, ...any) (*Iterator, error){a.Get, a.LowerBound, a.ReverseLowerBound}[kind]("t", by, args...))
		want := must([]func(string, string, ...any) (released.ResultIterator, error){b.Get, b.LowerBound, b.ReverseLowerBound}[kind]("t", by, args...))
		later = append(later, func() {
			if got, want := drain(got), drain(want); !slices.EqualFunc(got, want, same) {
				t.Fatalf("iterator %d by %s %v: got %d rows, want %d", kind, by, args, len(got), len(want))
			}
		})
	}
	for range 150 {
		a, b := db.Txn(true), model.Txn(true)
		a.TrackChanges()
		b.TrackChanges()
		for range 40 {
			switch r, step := (&row{pick("a", "b", "c"), number(), number(), pick("", "a", "b")}), random.IntN(20); {
			case step < 12:
				must(0, a.Insert("t", r))
				must(0, b.Insert("t", r))
			case step < 17:
				if got, want := a.Delete("t", r), b.Delete("t", r); (got == nil) != (want == nil) {
					t.Fatalf("Delete: got %v, want %v", got, want)
				}
			case step < 19:
				query(a, b)
			default:
				a, b := a.Snapshot(), b.Snapshot()
				later = append(later, func() { query(a, b) })
			}
		}
		if !slices.EqualFunc(a.Changes(), b.Changes(), func(x Change, y released.Change) bool { return same(x.Before, y.Before) && same(x.After, y.After) }) {
			t.Fatalf("changes: got %v, want %v", a.Changes(), b.Changes())
		}
		if random.IntN(5) > 0 {
			a.Commit()
			b.Commit()
		}
		a.Abort()
		b.Abort()
		query(db.Snapshot().Txn(false), model.Txn(false))
	}
	for ; len(later) > 0; later = later[1:] {
		later[0]()
	}
}

package usecase

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
	"cryptoserve/engine/record/entity"
)

// TestValuesStayInTheirTenant checks which record gets each change.
func TestValuesStayInTheirTenant(t *testing.T) {
	change := func(id, tenant string, shared bool) diff.Change {
		return diff.Change{Change: audit.Change{ID: id}, Tenant: tenant, Shared: shared}
	}
	changes := []diff.Change{
		change("node", "", false), change("a", "a", true), change("a-user", "a", false), change("b", "b", true),
		change("b-user", "b", false),
	}
	long := change("long", "a", false)
	long.New = strings.Repeat("x", 32<<10)
	ids := func(list []audit.Change) (all []string) {
		for _, c := range list {
			all = append(all, c.ID)
		}
		return all
	}
	for _, c := range []struct {
		action, tenant, want string
		changes              []diff.Change
	}{
		{"approval.decide", "a", "[node a a-user b] [] [b b-user]", changes},
		{"backup.restore", "a", "[node a b] [a-user] [b b-user]", changes},
		{"key.shred", "", "[node a b] [a a-user] [b b-user]", changes},
		{"policy.change", "a", "[long] [long] []", []diff.Change{long, long}},
	} {
		separate := map[string][]audit.Change{}
		w := &changeWriter{outcome: &audit.Record{Action: c.action, Tenant: c.tenant}, log: func(r *audit.Record) error {
			separate[r.Tenant] = append(separate[r.Tenant], r.Changes...)
			return nil
		}}
		w.add(c.changes[:1])
		w.add(c.changes[1:])
		w.finish()
		if got := fmt.Sprint(ids(w.outcome.Changes), ids(separate["a"]), ids(separate["b"])); got != c.want {
			t.Errorf("%s: got %s, want %s", c.action, got, c.want)
		}
	}
}

func TestBatchesHaveEveryChangeInOrder(t *testing.T) {
	var c Call
	var all []command.Write
	for _, count := range []int{1, changeBatch + 1, 1} {
		err := c.Traced(t.Context(), func(ctx context.Context) error {
			first := len(all)
			for range count {
				all = append(all, command.Write{New: &entity.Tenant{ID: strconv.Itoa(len(all))}})
			}
			command.TraceOf(ctx).Writes = all[first:]
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	var batches [][]diff.Change
	for part := range c.effects.batches {
		batches = append(batches, slices.Clone(part))
	}
	if got, want := slices.Concat(batches...), diff.Of(all); len(batches) != 3 || !slices.Equal(got, want) {
		t.Errorf("got %d changes in %d batches, want %d in 3, in the order of the writes", len(got), len(batches), len(want))
	}
}

package quota

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"cryptoserve/engine/fault"
)

// TestQueueIsFairAcrossUsers has one user fill the queue with several applications before others come.
func TestQueueIsFairAcrossUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(Resource{Name: "places", Capacity: 100}, 10, 1)
		var order []string
		work := func(name string, caller *Caller, memory int64) {
			go func() {
				end, err := q.Wait(t.Context(), caller, memory)
				if err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
				order = append(order, name)
				end()
			}()
			synctest.Wait()
		}
		end, err := q.Wait(t.Context(), &Caller{Subject: "a1", Creator: "eve", Tenant: "t"}, 10)
		if err != nil {
			t.Fatal(err)
		}
		for _, app := range []string{"a1", "a2", "a3"} {
			work("eve", &Caller{Subject: app, Creator: "eve", Tenant: "t"}, 1)
		}
		work("bob", &Caller{Subject: "b1", Creator: "bob", Tenant: "t"}, 10)
		work("other tenant", &Caller{Subject: "c1", Creator: "carl", Tenant: "u"}, 1)
		end()
		synctest.Wait()
		if want := []string{"other tenant", "bob", "eve", "eve", "eve"}; !slices.Equal(order, want) {
			t.Errorf("turns: %v, want %v", order, want)
		}
		if len(q.lastGrant) != 0 || len(q.active) != 0 || q.memory != 10 || q.calls != 1 || q.slots.Held() != 0 {
			t.Errorf("something is left: %+v", q)
		}
	})
}

func TestCanceledWaiterFreesItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(Resource{Name: "places", Capacity: 3}, 10, 2)
		end, err := q.Wait(t.Context(), app("a"), 8)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		gaveUp, served := make(chan error, 1), make(chan error, 1)
		go func() { _, err := q.Wait(ctx, app("b"), 9); gaveUp <- err }()
		synctest.Wait()
		go func() { _, err := q.Wait(t.Context(), app("c"), 1); served <- err }()
		synctest.Wait()
		if _, err := q.Wait(t.Context(), app("d"), 0); fault.Of(err) != fault.Unavailable {
			t.Errorf("more than there are places: %v", err)
		}
		cancel()
		if err := <-gaveUp; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		if err := <-served; err != nil {
			t.Errorf("the one behind: %v", err)
		}
		end()
	})
}

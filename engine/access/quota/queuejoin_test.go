package quota

import "testing"

func TestJoinKeepsOrderBetweenTurns(t *testing.T) {
	t.Parallel()
	q := NewQueue(VersionSearches(), 0, 1)
	earlier, later := &Caller{Subject: "a", Tenant: "one"}, &Caller{Subject: "b", Tenant: "two"}
	leaveEarlier, leaveLater := q.Join(earlier), q.Join(later)

	for _, caller := range []*Caller{earlier, later} {
		end, err := q.Wait(t.Context(), caller, 0)
		if err != nil {
			t.Fatal(err)
		}
		end()
	}
	if !q.before(newWaiter(earlier, 0), newWaiter(later, 0)) {
		t.Error("the least recently served caller has no priority")
	}

	leaveEarlier()
	leaveLater()
	if len(q.active)+len(q.lastGrant) != 0 {
		t.Errorf("accounts remain: %v, %v", q.active, q.lastGrant)
	}
}

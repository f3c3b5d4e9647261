package signin

import (
	"sync"
	"time"

	"cryptoserve/engine/fault"
)

// usedStates is a replay cache that holds used state values until they expire. It is safe for concurrent use.
type usedStates struct {
	limit int

	mu    sync.Mutex
	seen  map[string]struct{}
	order []usedState // oldest first
}

type usedState struct {
	state   string
	expires time.Time
}

// use marks an OAuth state value as used. It returns an error if the value was used before. It also fails if the cache
// is full, because evicting an unexpired entry would allow a replay.
func (u *usedStates) use(state string, now time.Time) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	for len(u.order) > 0 && !now.Before(u.order[0].expires) {
		delete(u.seen, u.order[0].state)
		u.order = u.order[1:]
	}
	if _, again := u.seen[state]; again {
		return denied(CauseReplay)
	}
	if len(u.order) >= u.limit {
		return fault.Wrap(fault.RateLimited, op, "too many sign-ins; retry in a few minutes", CauseFull)
	}
	u.seen[state] = struct{}{}
	// Keep the entry for an extra MaxSkew, because the clock of the node that issued the state may be that far ahead.
	u.order = append(u.order, usedState{state: state, expires: now.Add(StateLifetime + MaxSkew)})
	return nil
}

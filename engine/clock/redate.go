package clock

import (
	"maps"
	"time"
)

// Redate returns the time from which to count the age of a postdated timestamp: when this node first noticed it. The real
// event cannot have been later. Save stores the result, so a restart does not reset the age.
func (g *Guard) Redate(postdated time.Time) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state.Noticed == nil {
		g.state.Noticed = map[int64]int64{}
	}

	r := g.advance()
	noticed, known := g.state.Noticed[postdated.Unix()]
	if !known || r.Postdated(time.Unix(noticed, 0)) {
		noticed = r.Latest().Unix()
		g.state.Noticed[postdated.Unix()] = noticed
	}
	return time.Unix(noticed, 0)
}

// dropPassedDates removes the timestamps that are no longer in the future. The caller must hold g.mu.
func (g *Guard) dropPassedDates(r Reading) {
	passed := r.Earliest().Unix()
	maps.DeleteFunc(g.state.Noticed, func(date, _ int64) bool { return date < passed })
}

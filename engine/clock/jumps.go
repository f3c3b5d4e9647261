package clock

import (
	"slices"
	"time"
)

// maxJumps is the number of jumps that a Guard remembers.
const maxJumps = 16

// Jump is a confirmed forward jump of the system clock, or an outage. The cluster served no request during that time.
type Jump struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Jumps are in order and do not overlap.
type Jumps []Jump

// After returns the end of a period that starts at t, and toward which later jumps do not count.
func (js Jumps) After(t time.Time, period time.Duration) time.Time {
	end := t.Add(period)
	for _, j := range js {
		if interrupts := !j.From.Before(t) && j.From.Before(end); interrupts {
			end = end.Add(j.To.Sub(j.From))
		}
	}
	return end
}

// Before returns a time before which no period starts that After ends later than t.
func (js Jumps) Before(t time.Time, period time.Duration) time.Time {
	start := t.Add(-period)
	for _, j := range slices.Backward(js) {
		if j.To.After(start) {
			start = start.Add(-j.To.Sub(j.From))
		}
	}
	return start
}

// Jumps returns the jumps that were confirmed on this node or its peers. The Guard may be nil.
func (g *Guard) Jumps() Jumps {
	if g == nil {
		return nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Jumps
}

// AdoptJumps adds the jumps of a peer whose system clock agrees with this node's. Call it before Adopt, so that this
// node never trusts a time without knowing the jump that led to it.
func (g *Guard) AdoptJumps(peer Reading, jumps Jumps) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if own := g.advance(); own.Agrees(peer) {
		g.state.Jumps = g.state.Jumps.with(jumps, own)
	}
}

// jump returns the jump that confirming the reading accepts, if there is one.
func (r Reading) jump() Jumps {
	referenceKnown := r.Reference.After(Unknown.AddDate(1, 0, 0))
	if r.Gap() <= MaxGap || !referenceKnown {
		return nil
	}
	return Jumps{{From: r.Reference.Round(0), To: r.Wall.Round(0)}}
}

// with returns the union of two lists, without the jumps that a correction of the clock has undone.
func (js Jumps) with(others Jumps, now Reading) (union Jumps) {
	all := slices.Concat(js, others)
	slices.SortFunc(all, func(a, b Jump) int { return a.From.Compare(b.From) })

	for _, j := range all {
		last := len(union) - 1
		switch {
		case now.Future(j.To), !j.To.After(j.From):
		case last < 0, j.From.After(union[last].To):
			union = append(union, j)
		case j.To.After(union[last].To):
			union[last].To = j.To
		}
	}
	return union[max(0, len(union)-maxJumps):]
}

package health

import (
	"strings"
	"sync"
	"time"

	"cryptoserve/api"
	"cryptoserve/engine/fleet"
	"cryptoserve/hsm"
)

// Activity remembers what the node did with data in each minute of the last hour. Its zero value knows of nothing.
type Activity struct {
	mu      sync.Mutex
	totals  func() fleet.MinuteActivity // since the start
	sampled fleet.MinuteActivity        // what of it is in minutes
	minutes []fleet.MinuteActivity      // the oldest first
}

// Watch begins to count what a server and a token do.
func (a *Activity) Watch(server *api.Server, token *hsm.Token) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.totals = func() fleet.MinuteActivity { return sumCryptoTraffic(server.Traffic(), token.Work()) }
	a.sampled = a.totals()
}

// Sample adds what was done since the last look to the present minute, and returns all minutes. Whoever asks sees the
// newest, and a look in each minute keeps them apart.
func (a *Activity) Sample(now time.Time) []fleet.MinuteActivity {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.totals == nil {
		return nil
	}
	total, at := a.totals(), now.Unix()/60
	next := fleet.MinuteActivity{
		At: at, Answered: total.Answered - a.sampled.Answered, Refused: total.Refused - a.sampled.Refused,
		Took: total.Took.Since(&a.sampled.Took), Token: total.Token.Since(&a.sampled.Token),
	}
	a.sampled = total
	if last := len(a.minutes) - 1; last >= 0 && at <= a.minutes[last].At {
		// a clock that was put back goes on where it was
		a.minutes[last].Add(&next)
	} else {
		a.minutes = append(a.minutes, next)
	}
	for len(a.minutes) > 0 && a.minutes[0].At <= at-fleet.ActivityMinutes {
		a.minutes = a.minutes[1:]
	}
	return append([]fleet.MinuteActivity(nil), a.minutes...)
}

// sumCryptoTraffic sums what was done with data up, and what the token did.
func sumCryptoTraffic(traffic []api.Traffic, work hsm.Work) (m fleet.MinuteActivity) {
	for i := range traffic {
		t := &traffic[i]
		if !strings.Contains(t.Route, api.CryptoPath) {
			continue
		}
		m.Answered += t.Answered
		for _, n := range t.Refused {
			m.Refused += n
		}
		m.Took.Add(&t.Took)
	}
	for i := range work.Operations {
		m.Token.Add(&work.Operations[i].Took)
	}
	return m
}

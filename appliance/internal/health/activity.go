package health

import (
	"slices"
	"strings"
	"sync"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/hsm"
)

// Activity records per-minute counts and latencies of cryptographic requests for the last hour. Its zero value records
// nothing until Watch is called.
type Activity struct {
	mu      sync.Mutex
	totals  func() nodes.MinuteActivity // cumulative since startup
	sampled nodes.MinuteActivity        // totals at the last sample
	minutes []nodes.MinuteActivity      // oldest first
}

// Watch starts recording the activity of an API server and an HSM.
func (a *Activity) Watch(server *server.Server, hsmWork func() hsm.Work) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.totals = func() nodes.MinuteActivity {
		traffic := append(server.Traffic(), kmipOperations(server.KMIPTraffic())...)
		return sumCryptoTraffic(traffic, hsmWork())
	}
	a.sampled = a.totals()
}

// Sample adds the activity since the previous call to the current minute and returns all minutes. It must be called at
// least once a minute to attribute activity correctly.
func (a *Activity) Sample(now time.Time) []nodes.MinuteActivity {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.totals == nil {
		return nil
	}
	total, at := a.totals(), now.Unix()/60
	next := nodes.MinuteActivity{
		At: at, Answered: total.Answered - a.sampled.Answered, Refused: total.Refused - a.sampled.Refused,
		Took: total.Took.Since(&a.sampled.Took), Token: total.Token.Since(&a.sampled.Token),
	}
	a.sampled = total
	if last := len(a.minutes) - 1; last >= 0 && at <= a.minutes[last].At {
		// If the clock moved backward, keep adding to the latest minute.
		a.minutes[last].Add(&next)
	} else {
		a.minutes = append(a.minutes, next)
	}
	for len(a.minutes) > 0 && a.minutes[0].At <= at-nodes.ActivityMinutes {
		a.minutes = a.minutes[1:]
	}
	return append([]nodes.MinuteActivity(nil), a.minutes...)
}

// kmipOperations returns the traffic of all supported KMIP operations, because most KMIP clients fetch keys instead of
// encrypting on the server. Like unmatched HTTP requests, unknown operations and rejected messages are omitted.
func kmipOperations(traffic server.KMIPTraffic) []server.Traffic {
	return slices.DeleteFunc(traffic.Operations, func(t server.Traffic) bool { return t.Operation == "other" })
}

// sumCryptoTraffic totals the cryptographic requests and the HSM calls.
func sumCryptoTraffic(traffic []server.Traffic, work hsm.Work) (m nodes.MinuteActivity) {
	for i := range traffic {
		t := &traffic[i]
		cryptographic := t.Operation != "" || strings.Contains(t.Route, server.CryptoPath) // a stream has no Operation
		if !cryptographic {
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

package fleet

import (
	"cmp"
	"maps"
	"slices"

	"cryptoserve/engine/latency"
)

// ActivityMinutes is how far back nodes remember what they did.
const ActivityMinutes = 60

// MinuteActivity is what was done with data in one minute.
type MinuteActivity struct {
	At                int64 // in minutes since 1970
	Answered, Refused uint64
	Took              latency.Counts // of answers, but for streams
	Token             latency.Counts // of calls of the token
}

// Add adds what else was done in the minute.
func (m *MinuteActivity) Add(other *MinuteActivity) {
	m.Answered += other.Answered
	m.Refused += other.Refused
	m.Took.Add(&other.Took)
	m.Token.Add(&other.Token)
}

// mergeActivity adds up what the nodes did, the oldest minute first.
func mergeActivity(facts []NodeInfo) []MinuteActivity {
	all := map[int64]*MinuteActivity{}
	for i := range facts {
		for j := range facts[i].Activity {
			one := &facts[i].Activity[j]
			if all[one.At] == nil {
				all[one.At] = &MinuteActivity{At: one.At}
			}
			all[one.At].Add(one)
		}
	}
	list := make([]MinuteActivity, 0, len(all))
	for m := range maps.Values(all) {
		list = append(list, *m)
	}
	slices.SortFunc(list, func(a, b MinuteActivity) int { return cmp.Compare(a.At, b.At) })
	return list
}

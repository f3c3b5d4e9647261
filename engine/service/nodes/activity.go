package nodes

import (
	"cmp"
	"maps"
	"slices"

	"cryptoserve/engine/latency"
)

// ActivityMinutes is the number of minutes of request statistics that a node retains.
const ActivityMinutes = 60

// MinuteActivity holds the request counts and latencies of one minute of data operations, such as encrypt and decrypt.
type MinuteActivity struct {
	At                int64 // minutes since the Unix epoch
	Answered, Refused uint64
	Took              latency.Counts // request latency, excluding streams
	Token             latency.Counts // HSM call latency
}

func (m *MinuteActivity) Add(other *MinuteActivity) {
	m.Answered += other.Answered
	m.Refused += other.Refused
	m.Took.Add(&other.Took)
	m.Token.Add(&other.Token)
}

// MergeActivity sums the per-minute statistics of all nodes and returns them oldest first.
func MergeActivity(facts []NodeInfo) []MinuteActivity {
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

package evidence

import (
	"math"
	"time"
)

// reorderLimit is by how much concurrent requests can write their records out of time order. More means a clock step.
const reorderLimit = time.Second

// endOfLog is greater than every sequence number.
const endOfLog = math.MaxUint64

// periodBounds locates a period in one log, between the last record that certainly precedes it and the first one that
// certainly follows it. After a clock step, the log does not show which of two times is wrong, so neither is certain.
type periodBounds struct {
	period        Period
	before, after uint64 // sequence numbers; 0 and endOfLog if there is no such record

	reached  bool      // a record had a time at or after the start of the period
	latest   time.Time // of the records up to before
	earliest time.Time // of the record after
}

func newPeriodBounds(period Period) periodBounds {
	return periodBounds{period: period, after: endOfLog}
}

// add takes the log's next record. It can only increase the bounds.
func (b *periodBounds) add(sequence uint64, at time.Time) {
	b.reached = b.reached || !at.Before(b.period.From)
	if !b.reached && !steppedBack(b.latest, at) {
		b.before = sequence
		if at.After(b.latest) {
			b.latest = at
		}
	}

	switch {
	case at.Before(b.period.To):
		b.after = endOfLog
	case !b.ended() || steppedBack(b.earliest, at):
		b.after = sequence
		b.earliest = at
	}
}

func steppedBack(from, to time.Time) bool { return from.Sub(to) > reorderLimit }

// ended reports whether the log continues after the period.
func (b *periodBounds) ended() bool { return b.after != endOfLog }

// overlaps reports whether an operation that lasted from one record to another may have been in the period.
func (b *periodBounds) overlaps(first, last uint64) bool { return last > b.before && first < b.after }

package host

import (
	"fmt"
	"time"

	"cryptoserve/api/wire"
)

// Now is the wall clock of the appliance. Tests replace it.
var Now = time.Now

// earliestDate is a date before the first release. A system clock that shows an earlier date must be wrong.
var earliestDate = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// CheckClock rejects an implausible clock, such as one reset by a dead battery. Certificates issued with it would
// expire as soon as the clock was corrected.
func CheckClock(now time.Time) error {
	if now.Before(earliestDate) {
		return fmt.Errorf("this host's clock reads %s, which is far in the past; set the clock and rerun the command", now.UTC().Format(time.RFC3339))
	}
	return nil
}

// ReadClock returns this host's time and whether it is synchronized.
func ReadClock() wire.HostClock {
	clock := wire.HostClock{Time: Now().UTC().Format(time.RFC3339)}

	switch synchronized, known := clockSynchronized(); {
	case !known:
		clock.Synchronized = wire.ClockUnknown
	case synchronized:
		clock.Synchronized = wire.ClockSynchronized
	default:
		clock.Synchronized = wire.ClockUnsynchronized
	}
	return clock
}

// TimeSyncAdvice tells the operator how to fix an unsynchronized clock.
const TimeSyncAdvice = "Run chrony or systemd-timesyncd with your organization's time servers. Certificates, " +
	"access tokens and audit timestamps depend on the clock."

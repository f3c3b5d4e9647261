package host

import (
	"fmt"
	"time"
)

// Now is the wall clock of the appliance. Tests replace it.
var Now = time.Now

// earliestDate is before anybody had this program.
var earliestDate = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// CheckClock refuses to make a node by a clock that cannot be right, as that of a machine whose battery is empty: its
// certificates would have ended as soon as the clock is set.
func CheckClock(now time.Time) error {
	if now.Before(earliestDate) {
		return fmt.Errorf("the clock of this machine says %s, which is long over: set it, then run the same command again", now.UTC().Format(time.RFC3339))
	}
	return nil
}

// TimeSyncAdvice is what to do about a clock that nothing synchronises.
const TimeSyncAdvice = "Install and start chrony, and name your company's time servers in its configuration: certificates, tokens and audit times depend on the clock."

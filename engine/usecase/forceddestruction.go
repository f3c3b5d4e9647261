package usecase

import (
	"time"

	"cryptoserve/engine/fault"
)

// ForceDestruction returns the Force field of the command with which a call schedules a destruction. Cluster protocol
// version 8 cannot store that field, so the call then gets a warning instead.
func (b *Base) ForceDestruction(c *Call) bool {
	stored := b.Store.View().Cluster().Since9()
	if c.Force && !stored {
		c.Warning = "the date of this destruction may slip, because the cluster cannot store yet that it is forced; " +
			"to keep the date, " + fault.FinalizeAdvice(9) + ", and then force the destruction again"
	}
	return c.Force && stored
}

// CheckRepeatedDestruction returns nil if a call may repeat a scheduled destruction, which requires forcing it. The
// "state" argument is a clause such as "the object is already destroyed".
func (b *Base) CheckRepeatedDestruction(c *Call, state string) error {
	const op = "engine.destruction"
	switch {
	case !c.Force:
		return fault.New(fault.Conflict, op, state+"; to erase it on its original date whatever has delayed that, force the request")
	case !b.Store.View().Cluster().Since9():
		return fault.NeedsVersion(op, state+", and its date may slip: forcing that date requires", 9)
	default:
		return nil
	}
}

// CheckRepeatedWait rejects a repeated destruction whose own waiting period would end on another day, because forcing keeps
// the original date. waitDays is nil for the default period. The dates are in Unix milliseconds.
func CheckRepeatedWait(waitDays *int, requested, original int64) error {
	sameDay := time.UnixMilli(requested).Sub(time.UnixMilli(original)).Abs() < 24*time.Hour
	if waitDays == nil || sameDay {
		return nil
	}
	return fault.New(fault.Conflict, "engine.destruction", "nothing was changed, because the destruction is already scheduled "+
		"for another day; omit the waiting period to force that date, or cancel the destruction first")
}

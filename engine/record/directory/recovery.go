package directory

import (
	"strconv"
	"strings"
)

// RecoveryNoticePeriod is for how long, in milliseconds, everybody who administers is told that access was recovered. Until then the word of
// somebody who came in by it counts as that of no second person.
const RecoveryNoticePeriod = 7 * 24 * 60 * 60 * 1000

// recoveryPrefix begins what stands in Controls for whoever recovered access on the machine of a node. The time follows. No user has such an id.
const recoveryPrefix = "recovery_"

// Recovery returns the control over an account that came into being when access was recovered at a time. Like every control it passes
// to the accounts that this one makes or changes, where Made is set.
func Recovery(at int64) Control {
	return Control{User: recoveryPrefix + strconv.FormatInt(at, 10)}
}

// isRecovery returns when access was recovered, if a control says so.
func (c Control) isRecovery() (at int64, ok bool) {
	digits, ok := strings.CutPrefix(c.User, recoveryPrefix)
	if !ok {
		return 0, false
	}
	at, err := strconv.ParseInt(digits, 10, 64)
	return at, err == nil
}

// Recoveries returns the control that comes from the latest recovery of access, if there is one. A new password does not end it.
func Recoveries(list []Control) []Control {
	var latest []Control
	last := int64(-1)
	for _, c := range list {
		if at, ok := c.isRecovery(); ok && at > last {
			latest, last = []Control{c}, at
		}
	}
	return latest
}

// Recovered returns when the access was recovered that this account comes from, as long as people are told of it; otherwise 0.
func (u *User) Recovered(now int64) int64 {
	latest := int64(0)
	for _, c := range u.Controls {
		if at, ok := c.isRecovery(); ok && at+RecoveryNoticePeriod > now {
			latest = max(latest, at)
		}
	}
	return latest
}

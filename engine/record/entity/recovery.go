package entity

import (
	"strconv"
	"strings"
)

// RecoveryNoticePeriod is how long administrators are notified of an access recovery, in milliseconds. An access
// recovery is the emergency procedure, run on a node's host, that creates a new account. During this period, recovered
// accounts do not count toward dual control.
const RecoveryNoticePeriod = 7 * 24 * 60 * 60 * 1000

// recoveryPrefix, followed by a timestamp, forms a pseudo user ID that cannot collide with a real one. In
// User.Controls, that ID marks an account created by an access recovery on a node's host.
const recoveryPrefix = "recovery_"

// Recovery returns the User.Controls entry that marks an account as created by an access recovery at the given time. If
// that account later creates or changes other accounts, they inherit the entry with Control.Made set to true.
func Recovery(at int64) Control {
	return Control{User: recoveryPrefix + strconv.FormatInt(at, 10)}
}

// isRecovery returns the time of the access recovery that c represents, if any.
func (c Control) isRecovery() (at int64, ok bool) {
	digits, ok := strings.CutPrefix(c.User, recoveryPrefix)
	if !ok {
		return 0, false
	}
	at, err := strconv.ParseInt(digits, 10, 64)
	return at, err == nil
}

// Recoveries returns the entry in list that marks the latest access recovery, if any. Unlike the other entries of
// User.Controls, that entry is kept when the account's password is reset.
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

// Recovered returns the time of the access recovery that created this account or an account that controls it (see
// Control). It returns 0 if there was no such recovery within the last RecoveryNoticePeriod.
func (u *User) Recovered(now int64) int64 {
	latest := int64(0)
	for _, c := range u.Controls {
		if at, ok := c.isRecovery(); ok && at+RecoveryNoticePeriod > now {
			latest = max(latest, at)
		}
	}
	return latest
}

//go:build !linux

package fence

import "time"

var started = time.Now()

// BootClock returns the nanoseconds since the process started. It is for development only: unlike the Linux
// implementation, it may stop while the host is suspended.
func BootClock() int64 { return int64(time.Since(started)) + 1 }

// Package timetext spells out durations. The SDK uses it, so it imports only the standard library.
package timetext

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Exact spells out a duration without rounding, such as "400 days" or "1 hour 30 minutes".
func Exact(d time.Duration) string {
	if d < 0 || d%time.Second != 0 {
		return d.String()
	}

	var parts []string
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}} {
		if n := int64(d / unit.length); n == 1 {
			parts = append(parts, "1 "+unit.name)
		} else if n > 1 {
			parts = append(parts, fmt.Sprintf("%d %ss", n, unit.name))
		}
		d %= unit.length
	}
	return cmp.Or(strings.Join(parts, " "), "0 days")
}

package userfile

import (
	"fmt"
	"math"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Duration parses a duration in the syntax of time.ParseDuration, with an optional leading number of days: 400d, 1d12h.
// A day is 24 hours. Months and years have no unit, because their length varies.
func Duration(text string) (time.Duration, error) {
	invalid := fmt.Errorf("%q is not a duration: use a number with d (days), h, m (minutes) or s, such as 400d", text)
	count, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, invalid
		}
		return d, nil
	}
	count, negative := strings.CutPrefix(count, "-")
	hours, err := time.ParseDuration(count + "h")
	if err != nil || strings.Trim(count, "0123456789.") != "" {
		return 0, invalid
	}
	var more time.Duration
	if rest != "" {
		if more, err = time.ParseDuration(rest); err != nil || strings.ContainsAny(rest, "+-") {
			return 0, invalid
		}
	}
	if hours > (math.MaxInt64-more)/24 {
		return 0, fmt.Errorf("%q is longer than the maximum of 292 years", text)
	}
	if negative {
		return -(hours*24 + more), nil
	}
	return hours*24 + more, nil
}

// DurationText spells out a duration in its largest whole unit, such as "400 days" or "13 minutes".
func DurationText(d time.Duration) string {
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{day, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}} {
		switch {
		case d == unit.length:
			return "1 " + unit.name
		case d%unit.length == 0:
			return fmt.Sprintf("%d %ss", d/unit.length, unit.name)
		}
	}
	return d.String()
}

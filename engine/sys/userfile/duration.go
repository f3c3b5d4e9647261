package userfile

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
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

// FormatDuration is the inverse of Duration, for values of settings and flags: 400d, 90m.
func FormatDuration(d time.Duration) string {
	for i, unit := range []time.Duration{day, time.Hour, time.Minute} {
		if d != 0 && d%unit == 0 {
			return fmt.Sprintf("%d%c", d/unit, "dhm"[i])
		}
	}
	return d.String()
}

// roundedUnits ends at days, because expiries and retention periods are set in days.
var roundedUnits = []humanize.RelTimeMagnitude{
	{D: time.Minute, Format: "<1 minute"},
	{D: 2 * time.Minute, Format: "1 minute"},
	{D: 2 * time.Hour, Format: "%d minutes", DivBy: time.Minute},
	{D: 2 * day, Format: "%d hours", DivBy: time.Hour},
	{D: math.MaxInt64, Format: "%d days", DivBy: day},
}

// RoundedDuration spells out a duration, rounded down to minutes, hours or days. A negative duration counts as zero.
func RoundedDuration(d time.Duration) string {
	var start time.Time
	return humanize.CustomRelTime(start, start.Add(max(d, 0)), "", "", roundedUnits)
}

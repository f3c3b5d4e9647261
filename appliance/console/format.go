package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// groupDigits inserts a thousands separator into a decimal integer.
func groupDigits(digits string) string {
	sign := ""
	if strings.HasPrefix(digits, "-") {
		sign, digits = "-", digits[1:]
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return sign + digits
}

// formatInterval formats an interval in days, hours or minutes, using the largest unit that gives a whole number.
func formatInterval(minutes uint32) string {
	switch {
	case minutes == 0:
		return "never"
	case minutes == 1440:
		return "daily"
	case minutes == 60:
		return "hourly"
	case minutes%1440 == 0:
		return "every " + plural(int(minutes/1440), "day")
	case minutes%60 == 0:
		return "every " + plural(int(minutes/60), "hour")
	default:
		return "every " + plural(int(minutes), "minute")
	}
}

func plural(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return groupDigits(strconv.Itoa(n)) + " " + one + "s"
}

// formatFingerprint splits a fingerprint into groups of four digits for visual comparison, as the CLI does.
func formatFingerprint(hex string) string {
	var groups []string
	hex = withoutSpaces(hex)
	for len(hex) > 4 {
		groups, hex = append(groups, hex[:4]), hex[4:]
	}
	return strings.Join(append(groups, hex), " ")
}

func withoutSpaces(s string) string { return strings.Join(strings.Fields(s), "") }

func formatNumber(n int64) string { return groupDigits(fmt.Sprint(n)) }

// formatDuration rounds a duration down to whole minutes, hours or days.
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return "<1 minute"
	case d < time.Hour:
		return plural(int(d/time.Minute), "minute")
	case d < 2*day:
		return plural(int(d/time.Hour), "hour")
	default:
		return plural(int(d/day), "day")
	}
}

// compareNames orders names alphabetically and trailing numbers by value, so that node-2 precedes node-10.
func compareNames(a, b string) int {
	const digits = "0123456789"
	return cmp.Or(cmp.Compare(strings.TrimRight(a, digits), strings.TrimRight(b, digits)), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// sentence capitalizes an API message and ends it with a period.
func sentence(s string) string {
	if s == "" {
		return ""
	}
	if !strings.ContainsAny(s[len(s)-1:], ".!?") {
		s += "."
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// sorted returns a sorted copy of names.
func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }

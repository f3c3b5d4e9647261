package console

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// groupDigits inserts a thousands separator into a decimal integer.
func groupDigits(digits string) string {
	sign := ""
	if strings.HasPrefix(digits, "-") {
		sign, digits = "-", digits[1:]
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "\u202f" + digits[i:]
	}
	return sign + digits
}

// formatInterval formats an interval in the largest unit that divides it.
func formatInterval(minutes uint32) string {
	switch {
	case minutes == 0:
		return "never"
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

func formatMicroseconds(us int64) string {
	if us == 0 {
		return "none"
	}
	return strconv.FormatFloat(float64(us)/1000, 'f', -1, 64) + " ms"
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

// shellQuote quotes s for a POSIX shell if necessary.
func shellQuote(s string) string {
	safe := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_./:@", r)
	}
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return !safe(r) }) < 0 {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// sorted returns a sorted copy of names.
func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }

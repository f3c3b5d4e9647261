package console

import (
	"cmp"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/dustin/go-humanize/english"

	"cryptoserve/engine/sys/timetext"
)

// formatInterval formats the interval of a schedule.
func formatInterval(minutes uint32) string {
	switch minutes {
	case 0:
		return "never"
	case 60:
		return "hourly"
	case 1440:
		return "daily"
	default:
		return "every " + timetext.Exact(time.Duration(minutes)*time.Minute)
	}
}

func plural(n int, one string) string { return english.Plural(n, one, one+"s") }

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

// formatNumber formats a number with thousands separators. A limit can exceed the range of int64.
func formatNumber[N ~int | ~int32 | ~int64 | ~uint32 | ~uint64](n N) string {
	if n < 0 {
		return humanize.Comma(int64(n))
	}
	return humanize.BigComma(new(big.Int).SetUint64(uint64(n)))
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

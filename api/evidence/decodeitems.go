package evidence

import (
	"strconv"
	"strings"
)

// cutItems decodes the items of a batch record at the start of a text without escapes, and returns the remaining text.
// It accepts only what a node writes: lists of unsigned integers and strings, without whitespace. encoding/json would
// take several times as long, and a record has up to 1,000 items.
func cutItems(text string) (items [][]any, rest string, ok bool) {
	// All items share one array. The counts are only estimates, because other members follow.
	values := make([]any, 0, strings.Count(text, ","))
	items = make([][]any, 0, strings.Count(text, "["))

	rest, ok = strings.CutPrefix(text, "[[")
	for first := 0; ok; {
		var value any
		if value, rest, ok = cutItemValue(rest); !ok {
			break
		}
		values = append(values, value)

		var itemContinues bool
		if rest, itemContinues = strings.CutPrefix(rest, ","); itemContinues {
			continue
		}
		items = append(items, values[first:len(values):len(values)])
		first = len(values)

		if after, isLast := strings.CutPrefix(rest, "]]"); isLast {
			return items, after, true
		}
		rest, ok = strings.CutPrefix(rest, "],[")
	}
	return nil, "", false
}

// cutItemValue decodes a string, or an integer as a float64, as encoding/json does.
func cutItemValue(text string) (value any, rest string, ok bool) {
	if content, quoted := strings.CutPrefix(text, `"`); quoted {
		return strings.Cut(content, `"`)
	}

	end := 0
	for end < len(text) && '0' <= text[end] && text[end] <= '9' {
		end++
	}
	hasLeadingZero := end > 1 && text[0] == '0'
	number, err := strconv.ParseUint(text[:end], 10, 53)
	return float64(number), text[end:], err == nil && !hasLeadingZero
}

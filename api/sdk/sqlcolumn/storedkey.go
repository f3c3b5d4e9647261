package sqlcolumn

import (
	"slices"
	"strconv"
	"time"
)

// storedTimeLayouts are the formats in which SQLite, its drivers and SQLAlchemy store times.
var storedTimeLayouts = []string{
	time.DateOnly,
	"2006-01-02 15:04:05.999999999",
	"2006-01-02 15:04:05.000",
	"2006-01-02 15:04:05.000000",
	"2006-01-02T15:04:05.999999999",
	"2006-01-02 15:04:05.999999999-07:00",
	"2006-01-02T15:04:05.999999999-07:00",
	"2006-01-02 15:04:05.999999999 -0700 MST",
}

// storedForms returns the texts that select a SQLite row whose key a driver returns as the given time or boolean.
// The driver parses such a key, but SQLite compares it as it is stored.
func storedForms(key string) []string {
	if number := slices.Index([]string{"false", "true"}, key); number >= 0 {
		return []string{strconv.Itoa(number)}
	}
	t, err := time.Parse(time.RFC3339Nano, key)
	if err != nil {
		return nil
	}
	forms := []string{strconv.FormatInt(t.Unix(), 10), strconv.FormatInt(t.UnixMilli(), 10)}
	for _, layout := range storedTimeLayouts {
		forms = append(forms, t.Format(layout))
	}
	return forms
}

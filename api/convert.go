package api

import "time"

// timestamp is how the API writes a time: RFC 3339 in UTC.
func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// milliseconds is how the API writes a time that a record has in Unix milliseconds.
func milliseconds(unix int64) string { return timestamp(time.UnixMilli(unix)) }

// orNever is how the API writes a time that may be absent.
func orNever(unix int64) string {
	if unix == 0 {
		return ""
	}
	return milliseconds(unix)
}

// lifetime is how the API writes how long something lasts.
func lifetime(d time.Duration) int { return int(d / time.Second) }

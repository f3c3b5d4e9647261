package server

import (
	"encoding/pem"
	"time"

	"cryptoserve/api/server/internal/codec"
)

// formatTime formats a time as RFC 3339 in UTC.
func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// formatUnixMilli is like formatTime for a time in Unix milliseconds.
func formatUnixMilli(unix int64) string { return formatTime(time.UnixMilli(unix)) }

// toSeconds converts a duration to whole seconds.
func toSeconds(d time.Duration) int { return int(d / time.Second) }

// formatOptionalTime is like formatUnixMilli, but returns the empty string for zero.
func formatOptionalTime(unix int64) string {
	if unix == 0 {
		return ""
	}
	return formatUnixMilli(unix)
}

// parseTime parses the RFC 3339 value of a request field.
func parseTime(field, text string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, codec.InvalidField(field, "must be an RFC 3339 time, such as 2026-12-24T18:00:00Z")
	}
	return at, nil
}

// toStrings converts a list of any string type to a non-nil []string.
func toStrings[T ~string](list []T) []string {
	out := make([]string, 0, len(list))
	for _, word := range list {
		out = append(out, string(word))
	}
	return out
}

// nonNil returns list, or an empty slice if list is nil.
func nonNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

func certificatesPEM(list [][]byte) string {
	var text []byte
	for _, der := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return string(text)
}

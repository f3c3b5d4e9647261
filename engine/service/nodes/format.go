package nodes

import (
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// ErrorDetail returns the caller-facing detail of a fault, or the full message of any other error.
func ErrorDetail(err error) string {
	var f *fault.Error
	if errors.As(err, &f) && f.Detail != "" {
		return f.Detail
	}
	return err.Error()
}

// Truncate shortens s to at most n bytes, without splitting a character.
func Truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}

// FormatKCV formats a key check value for display.
func FormatKCV(kcv []byte) string { return hex.EncodeToString(kcv) }

// FormatMillis formats a time in Unix milliseconds as RFC 3339.
func FormatMillis(milliseconds int64) string {
	return time.UnixMilli(milliseconds).UTC().Format(time.RFC3339)
}

// SummarizeNames joins the first five names and notes whether there are more.
func SummarizeNames(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + " and more"
}

// MemberName returns the display name of a node.
func MemberName(m *entity.Member, id string) string {
	if m == nil || m.Name == "" {
		return id
	}
	return m.Name
}

package fleet

import (
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// errorDetail returns the caller-facing detail of a fault, or the full message of any other error.
func errorDetail(err error) string {
	var f *fault.Error
	if errors.As(err, &f) && f.Detail != "" {
		return f.Detail
	}
	return err.Error()
}

func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}

// formatKCV formats a key check value for display.
func formatKCV(kcv []byte) string { return hex.EncodeToString(kcv) }

func formatMillis(milliseconds int64) string {
	return time.UnixMilli(milliseconds).UTC().Format(time.RFC3339)
}

// summarizeNames joins the first five names and notes whether there are more.
func summarizeNames(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + " and more"
}

// memberName returns the display name of a node.
func memberName(m *entity.Member, id string) string {
	if m == nil || m.Name == "" {
		return id
	}
	return m.Name
}

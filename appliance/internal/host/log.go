package host

import (
	"fmt"
	"io"
	"log/slog"

	"cryptoserve/engine/redact"
)

// NewLog returns the node's logger, which writes JSON lines. level is a log.level value.
func NewLog(w io.Writer, level string) (*slog.Logger, error) {
	l, err := ParseLogLevel(level)
	if err != nil {
		return nil, err
	}
	current := new(slog.LevelVar)
	current.Set(l)
	handler := slog.NewJSONHandler(w, &slog.HandlerOptions{Level: current, ReplaceAttr: redactAttr})
	return slog.New(levelHandler{handler, current}), nil
}

// redactAttr removes credentials from log attributes, which can include caller input and library errors.
func redactAttr(_ []string, a slog.Attr) slog.Attr {
	switch v := a.Value.Any().(type) {
	case string:
		if clean := redact.Text(v); clean != v {
			a.Value = slog.StringValue(clean)
		}
	case error:
		a.Value = slog.StringValue(redact.Text(v.Error()))
	case []string:
		clean := make([]string, len(v))
		for i := range v {
			clean[i] = redact.Text(v[i])
		}
		a.Value = slog.AnyValue(clean)
	}
	return a
}

// ParseLogLevel parses the log.level setting.
func ParseLogLevel(name string) (slog.Level, error) {
	switch name {
	case "debug":
		return slog.LevelDebug, nil
	case "", "info":
		return slog.LevelInfo, nil
	case "warn":
		return slog.LevelWarn, nil
	case "error":
		return slog.LevelError, nil
	default:
		return 0, fmt.Errorf("unknown log level %q; use 'debug', 'info', 'warn' or 'error'", name)
	}
}

// levelHandler is a handler whose level can change.
type levelHandler struct {
	slog.Handler
	level *slog.LevelVar
}

// SetLogLevel applies a validated log.level to a logger from NewLog. It ignores other loggers.
func SetLogLevel(log *slog.Logger, name string) {
	if h, ok := log.Handler().(levelHandler); ok {
		level, _ := ParseLogLevel(name)
		h.level.Set(level)
	}
}

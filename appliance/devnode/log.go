package devnode

import (
	"context"
	"log/slog"
	"strings"
	"time"
)

// startupPeriod is the time after a development node starts during which it is normal for peers to be unreachable,
// because they are still starting or joining.
const startupPeriod = time.Minute

// peerLog returns a logger that logs failures to reach a peer at the info level during startupPeriod.
func peerLog(log *slog.Logger) *slog.Logger {
	return slog.New(startupHandler{log.Handler(), time.Now().Add(startupPeriod)})
}

// startupHandler is a slog.Handler that lowers the level of log records about a peer to info, until a deadline.
type startupHandler struct {
	slog.Handler
	until time.Time
}

func (h startupHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level > slog.LevelInfo && r.Time.Before(h.until) && namesPeer(&r) {
		if r.Level = slog.LevelInfo; !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h startupHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return startupHandler{h.Handler.WithAttrs(attrs), h.until}
}

// namesPeer reports whether a log record is about a Raft peer, or is a warning about a member that cosigns this node's
// audit log. An error-level record about such a cosigner does not match.
func namesPeer(r *slog.Record) bool {
	for a := range r.Attrs {
		if a.Key == "peer" || a.Key == "target" ||
			a.Key == "witness" && r.Level == slog.LevelWarn && strings.HasPrefix(a.Value.String(), "cryptoserve/") {
			return true
		}
	}
	return false
}

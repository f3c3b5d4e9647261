package transport

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// logInterval is the minimum time between two log lines with the same message.
const logInterval = time.Second

// throttledLog rate-limits warnings that unauthenticated clients can trigger. It logs each message at most once per
// logInterval, with the number of suppressed occurrences.
type throttledLog struct {
	log *slog.Logger

	mu   sync.Mutex
	last map[string]*logThrottle
}

type logThrottle struct {
	at      time.Time
	omitted int
}

func newThrottledLog(log *slog.Logger) *throttledLog {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &throttledLog{log: log, last: map[string]*logThrottle{}}
}

// warn logs a warning, using kind as the message. kind must be a constant, because the rate limiter keeps one map entry
// per distinct message.
func (n *throttledLog) warn(kind string, attrs ...slog.Attr) {
	now := time.Now()
	n.mu.Lock()
	k := n.last[kind]
	if k == nil {
		k = &logThrottle{}
		n.last[kind] = k
	}
	if !k.at.IsZero() && now.Sub(k.at) < logInterval {
		k.omitted++
		n.mu.Unlock()
		return
	}
	omitted := k.omitted
	k.at, k.omitted = now, 0
	n.mu.Unlock()
	if omitted > 0 {
		attrs = append(attrs, slog.Int("omitted", omitted))
	}
	n.log.LogAttrs(context.Background(), slog.LevelWarn, kind, attrs...) //nolint:sloglint // the kinds are constants of this package
}

// Warning messages.
const (
	msgHandshakeFailed        = "cluster port: TLS handshake failed"
	msgCertificateRejected    = "cluster port: rejected peer certificate"
	msgRejectedByPeer         = "cluster port: peer rejected this node; it may have been removed from the cluster"
	msgOwnCertificateUnusable = "cluster port: node certificate is unusable; check the HSM"
	msgAcceptFailed           = "cluster port: failed to accept connection"
	msgConnectionsClosed      = "cluster port: closed peer connections"
	msgMalformedFrame         = "cluster port: peer sent a malformed RPC frame"
	msgHandlerPanicked        = "cluster port: RPC handler panicked"
)

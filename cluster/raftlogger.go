package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// raftLog returns the logger of Raft and its stores, whose lines go to slog. Raft sees sealed commands, addresses and indexes only, so
// no name and no secret can come this way.
func (c Config) raftLog() hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})
	if c.Log != nil {
		l.RegisterSink(&slogSink{log: c.Log, lastLogged: map[string]time.Time{}})
	}
	return l
}

type slogSink struct {
	log *slog.Logger

	mu         sync.Mutex
	lastLogged map[string]time.Time // errors, and when they came last
}

const (
	// errorRepeatInterval is how long an error must not have come until it is news again. On a full disk Raft has the same one ten times a second.
	errorRepeatInterval = 5 * time.Minute
	// maxTrackedErrors is how many different errors are remembered.
	maxTrackedErrors = 100
)

// shouldLog reports whether an error has not come for a while.
func (s *slogSink) shouldLog(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if len(s.lastLogged) >= maxTrackedErrors {
		maps.DeleteFunc(s.lastLogged, func(_ string, last time.Time) bool { return now.Sub(last) > errorRepeatInterval })
	}
	last, before := s.lastLogged[text]
	if before || len(s.lastLogged) < maxTrackedErrors {
		s.lastLogged[text] = now
	}
	return !before || now.Sub(last) > errorRepeatInterval
}

// Accept logs errors as they are, warnings one level lower and the rest for debugging: Raft warns of each election, also of the one at
// every start, and tells its steps as "info". What an operator must act on shows in Status. An error that lasts is logged once.
func (s *slogSink) Accept(_ string, at hclog.Level, msg string, args ...any) {
	level, ctx := slog.LevelDebug, context.Background()
	switch at {
	case hclog.Error:
		level = slog.LevelError
	case hclog.Warn:
		level = slog.LevelInfo
	default:
	}
	if !s.log.Enabled(ctx, level) {
		return
	}
	for i, a := range args { // a copy of hclog's
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	if level == slog.LevelError && !s.shouldLog(fmt.Sprint(msg, args)) {
		return
	}
	s.log.Log(ctx, level, msg, args...) //nolint:sloglint // the message is Raft's own constant
}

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

// raftLog returns a logger for Raft and its stores that forwards to slog. Raft sees only encrypted commands, addresses
// and indexes, so it cannot log names or secrets.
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
	lastLogged map[string]time.Time // last occurrence of each error
}

const (
	// errorRepeatInterval is how long an error must stop recurring before it can be logged again. On a full disk, Raft
	// repeats the same error ten times per second.
	errorRepeatInterval = 5 * time.Minute
	// maxTrackedErrors limits the size of lastLogged.
	maxTrackedErrors = 100
)

// shouldLog reports whether an error is new or has not occurred for errorRepeatInterval.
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

// Accept logs Raft errors as errors, warnings as info and everything else as debug. Warnings are downgraded because
// Raft warns about every election, including the one at startup. Conditions that need operator action appear in Status
// instead. An error that keeps recurring is logged only once.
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
	for i, a := range args { // safe to modify: hclog passes a copy
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	if level == slog.LevelError && !s.shouldLog(fmt.Sprint(msg, args)) {
		return
	}
	s.log.Log(ctx, level, msg, args...) //nolint:sloglint // the message is Raft's own constant
}

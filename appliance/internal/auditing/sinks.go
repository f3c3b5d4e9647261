package auditing

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/sys/atomicfile"
)

// flushTimeout is how long a sink that is changed or removed may continue to send, so that its collector also receives
// the record of that change.
const flushTimeout = 500 * time.Millisecond

// Sinks delivers the audit log to the configured sinks. Its zero value has none. Status and Needed are safe for
// concurrent use; other calls must not overlap.
type Sinks struct {
	running []*runningSink
	group   atomic.Pointer[sink.Group]
}

type runningSink struct {
	*sink.Sink
	settings config.SinkConfig
	cancel   context.CancelFunc
	stopped  sync.WaitGroup
}

// Prepare returns a function that starts the sinks in cfg and stops all others. A sink whose settings are unchanged
// keeps running. An unreachable collector is not an error.
func (s *Sinks) Prepare(
	cfg *config.Config, mode algs.Mode, records *audit.Log, nodeID string, log *slog.Logger,
) (commit func(), err error) {
	dir, settings := cfg.Dir().Path("audit-sinks"), cfg.Audit.Sinks
	configs := make([]sink.Config, len(settings))
	for i := range settings {
		c := &settings[i]
		format, err := sink.ParseFormat(c.Format)
		if err != nil {
			return nil, fmt.Errorf("audit.sinks[%d].format: %w", i, err)
		}
		configs[i] = sink.Config{
			Name: c.Name, Log: records, Node: nodeID, Target: c.Target(mode), Format: format,
			Cursor: filepath.Join(dir, c.Name), Store: storeCursor, Logger: log.With("part", "audit-sink"),
		}
	}
	return func() { s.replace(settings, configs) }, nil
}

func storeCursor(path string, data []byte) error {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Replace(path, data)
}

// replace stops a changed sink before it creates the replacement, which resumes at the cursor that the first one saves.
// Until then, the stopped sink keeps its undelivered records from being deleted.
func (s *Sinks) replace(settings []config.SinkConfig, configs []sink.Config) {
	next := make([]*runningSink, len(settings))
	var stopping sync.WaitGroup
	for _, r := range s.running {
		same := func(c config.SinkConfig) bool { return reflect.DeepEqual(c, r.settings) }
		if i := slices.IndexFunc(settings, same); i >= 0 {
			next[i] = r
			continue
		}
		stopping.Go(func() {
			r.flush()
			r.cancel()
			r.stopped.Wait()
		})
	}
	stopping.Wait()
	group := make(sink.Group, len(next))
	for i := range next {
		if next[i] == nil {
			next[i] = startSink(settings[i], configs[i])
		}
		group[i] = next[i].Sink
	}
	s.running = next
	s.group.Store(&group)
}

func startSink(settings config.SinkConfig, c sink.Config) *runningSink {
	ctx, cancel := context.WithCancel(context.Background())
	r := &runningSink{Sink: sink.New(c), settings: settings, cancel: cancel}
	r.stopped.Go(func() { r.Run(ctx) })
	return r
}

// flush waits up to flushTimeout while a working sink has unsent records.
func (r *runningSink) flush() {
	const step = 10 * time.Millisecond
	for end := time.Now().Add(flushTimeout); time.Now().Before(end); time.Sleep(step) {
		if status := r.Status(); status.Waiting == 0 || !status.Failing.IsZero() {
			return
		}
	}
}

// Close stops all sinks and saves their cursors.
func (s *Sinks) Close() error {
	for _, r := range s.running {
		r.cancel()
	}
	for _, r := range s.running {
		r.stopped.Wait()
	}
	s.running = nil
	return nil
}

func (s *Sinks) current() sink.Group {
	if group := s.group.Load(); group != nil {
		return *group
	}
	return nil
}

// Status returns the delivery status of each sink.
func (s *Sinks) Status() []sink.Status { return s.current().Status() }

// Needed reports whether a sink still has to deliver records of a segment. See sink.Group.Needed.
func (s *Sinks) Needed(span audit.Span, nearlyFull bool) bool {
	return s.current().Needed(span, nearlyFull)
}

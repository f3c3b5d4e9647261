package auditing

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/sys/atomicfile"
)

// StartSinks starts delivering the audit log to the configured sinks, and returns a function that stops the delivery.
// An unreachable collector is not an error.
func StartSinks(
	cfg *config.Config, records *audit.Log, nodeID string, log *slog.Logger,
) (sinks sink.Group, stop func(), err error) {
	dir := cfg.Dir().Path("audit-sinks")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("cannot create the directory for audit sink cursors: %w", err)
	}
	for i := range cfg.Audit.Sinks {
		c := &cfg.Audit.Sinks[i]
		format, err := sink.ParseFormat(c.Format)
		if err != nil {
			return nil, nil, err
		}
		sinks = append(sinks, sink.New(sink.Config{
			Name: c.Name, Log: records, Node: nodeID, Target: c.Target(), Format: format,
			Cursor: filepath.Join(dir, c.Name), Store: atomicfile.Replace, Logger: log.With("part", "audit-sink"),
		}))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { sinks.Run(ctx) })
	return sinks, func() {
		cancel()
		running.Wait()
	}, nil
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/deadline"
)

const snapshotDelay = 15 * time.Minute

// slowSnapshots is a log destination that stalls Raft whenever it installs, takes or loads a snapshot.
type slowSnapshots struct{}

func (slowSnapshots) Write(line []byte) (int, error) {
	for _, step := range []string{"copied to local snapshot", "starting snapshot up to", "restored from snapshot"} {
		if bytes.Contains(line, []byte(step)) {
			time.Sleep(snapshotDelay)
		}
	}
	return len(line), nil
}

func TestLargeStateOutlastsEveryTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.Log = slog.New(slog.NewTextHandler(slowSnapshots{}, &slog.HandlerOptions{Level: slog.LevelDebug}))
		slowly := func(step string, run func(context.Context) error) {
			ctx, cancel := deadline.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			if err := errors.Join(run(ctx), ctx.Err()); err != nil || time.Since(began) < snapshotDelay {
				t.Fatalf("%s: got %v after %v, want success after the delay", step, err, time.Since(began))
			}
		}
		n := newSite(t, cfg)
		slowly("site restore", func(ctx context.Context) error { return n.Rebuild(ctx, lostSite(t, 1, 1), 99) })
		mustPropose(t, n, command.StartHistory{History: 3, At: 99})
		slowly("re-encryption", func(ctx context.Context) error { return n.Cover(ctx, 2, cfg.StorageKey) })
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		cfg.Covers = map[uint32]sensitive.Bytes{2: cfg.StorageKey}
		slowly("startup", func(ctx context.Context) error {
			n, err := Open(ctx, cfg)
			if err != nil {
				return err
			}
			return n.Close()
		})
	})
}

package appliance

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestPeerLogIsQuietOnlyWhileADevClusterStarts(t *testing.T) {
	for _, c := range []struct {
		dev        bool
		after      time.Duration
		key, value string
		want       string
	}{
		{true, 0, "peer", "node_1", "INFO"},
		{true, 0, "witness", "cryptoserve/cluster_1/node_1/witness", "INFO"},
		{true, 0, "witness", "witness.example", "WARN"},
		{true, 0, "error", "disk full", "WARN"},
		{true, 2 * devStartupPeriod, "peer", "node_1", "WARN"},
		{false, 0, "peer", "node_1", "WARN"},
	} {
		var out strings.Builder
		n := &node{dev: c.dev, log: slog.New(slog.NewTextHandler(&out, nil))}
		record := slog.NewRecord(time.Now().Add(c.after), slog.LevelWarn, "failed", 0)
		record.AddAttrs(slog.String(c.key, c.value))
		if err := n.peerLog().With("part", "cluster").Handler().Handle(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), "level="+c.want) {
			t.Errorf("%+v: logged %s", c, &out)
		}
	}
}

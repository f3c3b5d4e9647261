package appliance

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/join"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

// TestJoinKeepsRecordsWithoutAnIdentity: a data directory with records may be the only copy that somebody has.
func TestJoinKeepsRecordsWithoutAnIdentity(t *testing.T) {
	n := &node{cfg: Config{DataDir: t.TempDir()}, log: slog.New(slog.DiscardHandler)}
	j := &joining{node: n, out: io.Discard}
	if err := os.MkdirAll(filepath.Join(n.cfg.Dir().RaftDir(), "snapshots"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := j.begin("code"); err == nil || !strings.Contains(err.Error(), "put node.json back from a backup") {
		t.Errorf("a directory with records: %v", err)
	}
	if err := os.RemoveAll(n.cfg.Dir().RaftDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(n.cfg.Dir().Path(datadir.ConfigFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := j.begin("code"); err != nil {
		t.Errorf("a directory with a configuration: %v", err)
	}
}

// TestJoinWithAWrongClock: a node whose clock is an hour off is told so before anybody approves it, and the same command goes on when it is set.
func TestJoinWithAWrongClock(t *testing.T) {
	off := time.Duration(0)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(off).UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"id":"join_1","fingerprint":"f"}`)
	}))
	defer server.Close()
	var out bytes.Buffer
	j := &joining{
		node: &node{cfg: Config{DataDir: t.TempDir()}, log: slog.New(slog.DiscardHandler)}, out: &out,
		client: &join.Client{HTTP: server.Client(), Addresses: []string{server.Listener.Addr().String()}},
	}
	j.progress.Asked = &join.Request{Node: "node_2"}
	for _, c := range []struct {
		off  time.Duration
		want string
	}{{time.Hour, "behind that of the cluster: set it"}, {-time.Hour, "ahead of that of the cluster: set it"}} {
		off = c.off
		if err := j.request(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) || j.progress.Asked == nil || out.Len() > 0 {
			t.Errorf("the cluster is %v ahead: %v; printed %q", c.off, err, &out)
		}
	}
	off = 0
	if err := j.request(t.Context()); err != nil || !strings.Contains(out.String(), "waiting for an operator") {
		t.Errorf("with the right clock: %v; printed %q", err, &out)
	}
}

// TestNoNodeByAnEmptyBattery: a clock of 1970 makes neither a cluster nor a member of one.
func TestNoNodeByAnEmptyBattery(t *testing.T) {
	before := host.Now
	host.Now = func() time.Time { return time.Unix(0, 0) }
	t.Cleanup(func() { host.Now = before })
	n := &node{cfg: Config{DataDir: t.TempDir()}, log: slog.New(slog.DiscardHandler)}
	n.cfg.Cluster.Listen = "127.0.0.1:0"
	if err := n.join(t.Context(), directory.JoinWrap, "", io.Discard); err == nil || !strings.Contains(err.Error(), "says 1970-01-01T00:00:00Z") {
		t.Errorf("a join: %v", err)
	}
	s := &setup{cfg: n.cfg, node: n}
	_, _, _, err := s.try(t.Context(), &wire.FirstRun{Version: firstRunVersion})
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || !slices.ContainsFunc(e.Fields, func(f fault.Field) bool { return f.Name == "clock" && strings.Contains(f.Detail, "set it") }) {
		t.Errorf("a first run: %v", err)
	}
}

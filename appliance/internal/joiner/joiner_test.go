package joiner

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server/join"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
)

// TestJoinKeepsRecordsWithoutAnIdentity checks that a join preserves existing records in the data directory, which may
// be the only copy.
func TestJoinKeepsRecordsWithoutAnIdentity(t *testing.T) {
	j := &attempt{Config: testConfig(t)}
	if err := os.MkdirAll(filepath.Join(j.Node.Dir().RaftDir(), "snapshots"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := j.begin(); err == nil || !strings.Contains(err.Error(), "restore node.json") {
		t.Errorf("a directory with records: %v", err)
	}
	if err := os.RemoveAll(j.Node.Dir().RaftDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(j.Node.Dir().Path(datadir.ConfigFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := j.begin(); err != nil {
		t.Errorf("a directory with a configuration: %v", err)
	}
}

// TestJoinWithAWrongClock checks that a clock skew of one hour is reported before the join is approved, and that the
// same command resumes once the clock is corrected.
func TestJoinWithAWrongClock(t *testing.T) {
	off := time.Duration(0)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(off).UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"id":"join_1","fingerprint":"f"}`)
	}))
	defer server.Close()
	var out bytes.Buffer
	j := &attempt{
		Config: testConfig(t),
		client: &join.Client{HTTP: server.Client(), Addresses: []string{server.Listener.Addr().String()}},
	}
	j.Out = &out
	j.journal.Asked = &join.Request{Node: "node_2"}
	for _, c := range []struct {
		off  time.Duration
		want string
	}{{time.Hour, "behind the cluster's"}, {-time.Hour, "ahead of the cluster's"}} {
		off = c.off
		if err := j.request(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) || j.journal.Asked == nil || out.Len() > 0 {
			t.Errorf("the cluster is %v ahead: %v; printed %q", c.off, err, &out)
		}
	}
	off = 0
	if err := j.request(t.Context()); err != nil || !strings.Contains(out.String(), "waiting for approval") {
		t.Errorf("with the right clock: %v; printed %q", err, &out)
	}
}

func testConfig(t *testing.T) Config {
	t.Helper()
	return Config{
		Node: config.Config{DataDir: t.TempDir()}, Code: "code", Out: io.Discard, Log: slog.New(slog.DiscardHandler),
	}
}

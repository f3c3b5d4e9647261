package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/api/wire"
)

// Up to release 1.4, a standalone node lists no members until it needs a member record.
func TestUpgradeOfANodeWithoutAMemberRecord(t *testing.T) {
	for name, tt := range map[string]struct {
		before, after string // the running version before and after a restart; "new" is installed
		fails         bool
		want          string
	}{
		"outdated":       {"old", "new", false, "old -> new"},
		"current":        {"new", "new", false, "nothing to do"},
		"never upgrades": {"old", "old", true, "still runs version old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var restarted atomic.Bool
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					writeResponse(w, 200, "application/json", wire.Cluster{Leader: "node_1"})
					return
				}
				result := wire.UpgradedNode{ID: "node_1", From: tt.before, To: "new"}
				if restarted.Swap(true) {
					result.From = tt.after
				}
				writeResponse(w, 200, "application/json", result)
			}))
			defer server.Close()
			code, out := runAgainst(t, server, server.Certificate(), "upgrade", "--all", "--interrupt", "--wait", "1ms")
			if (code != 0) != tt.fails || !strings.Contains(out, tt.want) {
				t.Errorf("exit code %d with output %q, want failure %t and %q", code, out, tt.fails, tt.want)
			}
		})
	}
}

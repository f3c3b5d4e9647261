//go:build !race

package systemtest

import (
	"html"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/apitest"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestSilentNode freezes one of three nodes, and then requests every read route and console page from another.
func TestSilentNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node-1")
	first := start(t, dir, memberArgs(t, dir)...)
	token := first.file("owner.token")
	owner := first.retrying(token)
	joinNode(t, owner, "node-2")
	frozen := joinNode(t, owner, "node-3")
	var status wire.Cluster
	awaitHealthy := func(n int) {
		waitFor(t, "the number of healthy voters", func() bool {
			status = requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil)
			return status.Voters == 3 && status.Healthy == n
		})
	}
	reportsSpareNode := func() bool {
		state := requestOK[wire.State](owner, http.MethodGet, "/health/state", nil)
		return state.CanFail != nil && *state.CanFail > 0
	}
	awaitHealthy(3)
	waitFor(t, "a spare node", reportsSpareNode)
	if err := frozen.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	awaitHealthy(2)
	if !strings.Contains(status.FaultTolerance, "one more failure stops all requests, including encryption") {
		t.Errorf("fault tolerance: %s", status.FaultTolerance)
	}
	if reportsSpareNode() { // the request may have shared a poll that began before the node froze
		awaitHealthy(2)
		if reportsSpareNode() {
			t.Error("the node's state counts the frozen node as healthy, unlike the cluster status")
		}
	}
	requireReadRoutes(t, first, token)
	requireConsolePages(t, browse(t, first, token))
	requireSupportBundle(t, frozen)

	i := slices.IndexFunc(status.Members, func(m wire.ClusterMember) bool { return m.Name == "node-3" })
	if code, _, body := owner.do(http.MethodDelete, "/api/v1/cluster/members/"+status.Members[i].ID, nil); code >= 300 {
		t.Errorf("removing the frozen node: %d %s", code, body)
	}
}

// requireSupportBundle requires a bundle from the host of a frozen node, without a login.
func requireSupportBundle(t *testing.T, frozen *daemon) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cliPath(t), "support", "bundle", "--timeout", "200ms", "--config",
		filepath.Join(frozen.dir, "config.yaml"), "--log", writeTempFile(t, []byte("first line\n"+frozen.stderr.String())))
	cmd.Env = []string{"CRYPTOSERVE_HOME=" + t.TempDir(), "PATH=" + filepath.Dir(binary)}
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"key": "cluster.listen"`, `"cpus":`, `"first line"`, `"missing":`} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the bundle lacks %s: %s", want, out)
		}
	}
}

// despiteElections reports whether a check passes. A busy host can cause an election at any moment, so a failed check is
// repeated a few times, once the node serves again.
func despiteElections(d *daemon, token string, check func() bool) bool {
	for range 5 {
		if check() {
			return true
		}
		awaitApplied(token, d)
	}
	return false
}

// requireReadRoutes requires that no GET route fails with a server error.
func requireReadRoutes(t *testing.T, d *daemon, token string) {
	t.Helper()
	document, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}
	c := d.with(token)
	for _, op := range document.Operations() {
		if op.Method != http.MethodGet || op.Anonymous {
			continue
		}
		var code int
		var body []byte
		if !despiteElections(d, token, func() bool {
			code, _, body = c.do(op.Method, filled(op.Path, missing), nil)
			return code < http.StatusInternalServerError
		}) {
			t.Errorf("%s: got status %d, want below 500: %s", op.Path, code, body)
		}
	}
}

// requireConsolePages follows the console's links, and requires that every kind of page renders with the cluster status.
func requireConsolePages(t *testing.T, b *browser) {
	t.Helper()
	queue, seen := []string{"/console/"}, map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		kind, _, _ := strings.Cut(path, "?")
		if strings.HasPrefix(kind, "/console/audit/") { // every audit record has its own page
			kind = "/console/audit/"
		}
		manualPage := strings.HasPrefix(kind, "/console/manual/") && kind != "/console/manual/" // may quote the warning
		if seen[kind] || manualPage || strings.Contains(path, "/assets/") {
			continue
		}
		seen[kind] = true
		var text string
		if !despiteElections(b.d, b.token, func() bool {
			var resp *http.Response
			resp, text = b.open(path, nil)
			return resp.StatusCode == http.StatusOK && !strings.Contains(text, "lost contact with the cluster quorum") &&
				(path != "/console/" || strings.Contains(text, "Quorum is 2 of 3 voters"))
		}) {
			t.Errorf("%s: want status 200, no quorum loss warning and, on the dashboard, a quorum of 2 of 3; got: %s",
				path, text)
		}
		for _, link := range addresses.FindAllStringSubmatch(text, -1) {
			if to := html.UnescapeString(link[1]); strings.HasPrefix(to, "/console") {
				queue = append(queue, to)
			}
		}
	}
	if !seen["/console/nodes"] || !seen["/console/master-keys"] {
		t.Errorf("pages are missing from %v", seen)
	}
}

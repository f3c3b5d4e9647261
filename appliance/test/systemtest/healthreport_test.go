//go:build !race

package systemtest

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

func hasCode(list []wire.Reason, code string) bool {
	return slices.ContainsFunc(list, func(r wire.Reason) bool { return r.Code == code })
}

// TestHealthReport follows one of three nodes through a finding, a seal, a crash and its removal, as its peers see it.
func TestHealthReport(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const reduced, reload = "failure-tolerance-reduced", "configuration-not-taken"
	dir := filepath.Join(t.TempDir(), "node-1")
	first := start(t, dir, memberArgs(t, dir)...)
	token := first.file("owner.token")
	owner := first.retrying(token)
	second, third := joinNode(t, owner, "node-2"), joinNode(t, owner, "node-3")
	await := func(what string, ok func(*wire.HealthReport) bool) {
		t.Helper()
		for _, d := range []*daemon{first, second} {
			waitFor(t, what, func() bool {
				return ok(requestOK[wire.Overview](d.retrying(token), http.MethodGet, "/api/v1/overview", nil).Health)
			})
		}
	}
	awaitThird := func(state, code string) (id string) {
		t.Helper()
		await("node-3 to be "+state, func(r *wire.HealthReport) bool {
			id = r.Nodes[2].ID
			return r.Nodes[2].State == state && hasCode(r.Nodes[2].Findings, code)
		})
		return id
	}
	awaitVoters := func() {
		waitFor(t, "three healthy voters", func() bool {
			return requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil).CanFail == 1
		})
	}
	home := t.TempDir()
	session, err := json.Marshal(credentials.Session{
		Server: third.url, Learned: first.url + "," + second.url, Token: token,
	})
	noError(t, err)
	noError(t, os.WriteFile(credentials.Store{Dir: home}.SessionPath(), session, 0o600))
	cli := func(server *daemon, args ...string) (stdout string, code int) {
		args = append(args, "--server", server.url, "--ca", filepath.Join(dir, "ca.pem"))
		cmd := exec.CommandContext(t.Context(), cliPath(t), args...)
		cmd.Env = []string{"CRYPTOSERVE_HOME=" + home, "CRYPTOSERVE_SETUP=" + filepath.Join(home, "none")}
		out, _ := cmd.Output() // callers repeat the command, because an election can change its exit code
		return string(out), cmd.ProcessState.ExitCode()
	}

	awaitVoters()
	third.stop() // a development node does not reload its file
	config := filepath.Join(third.dir, "config.yaml")
	third = start(t, third.dir, "serve", "--config", config)
	valid, err := os.ReadFile(config)
	noError(t, err)
	noError(t, os.WriteFile(config, append(slices.Clone(valid), "lissten: x\n"...), 0o600))
	noError(t, third.cmd.Process.Signal(syscall.SIGHUP))
	id := awaitThird(wire.StateDegraded, reload)
	noError(t, os.WriteFile(config, valid, 0o600))
	_, _, public := first.with("").do(http.MethodGet, "/health/state", nil)
	if strings.Contains(string(public), reload) {
		t.Errorf("a caller who is not logged in sees another node's finding: %s", public)
	}
	waitFor(t, "doctor to name the finding", func() bool {
		out, code := cli(first, "doctor")
		return code == 1 && strings.Contains(out, reload)
	})

	requestOK[json.RawMessage](owner, http.MethodPost, "/api/v1/cluster/seal", wire.SealRequest{Node: id})
	awaitThird(wire.StateSealed, "sealed")
	third.kill()
	awaitThird(wire.HealthUnknown, "node-unreachable")
	var answer struct {
		State  *string
		Health *wire.HealthReport
	}
	waitFor(t, "a peer's report", func() bool {
		out, code := cli(third, "status", "--output", "json")
		return code == 4 && json.Unmarshal([]byte(out), &answer) == nil && answer.Health != nil
	})
	if answer.State != nil {
		t.Errorf("status reports the state %q for a node that did not answer", *answer.State)
	}

	requestOK[wire.ClusterMember](owner, http.MethodDelete, "/api/v1/cluster/members/"+id, nil)
	await("the reduced tolerance", func(r *wire.HealthReport) bool { return hasCode(r.Findings, reduced) })
	waitFor(t, "the acceptance for two healthy voters", func() bool { // an election changes the finding's detail
		_, _, body := owner.do(http.MethodPost, "/api/v1/cluster/accept-finding", wire.AcceptFindingRequest{Code: reduced})
		return strings.Contains(string(body), "2 of 2")
	})
	await("the acceptance", func(r *wire.HealthReport) bool {
		return len(r.Accepted) == 1 && !hasCode(r.Findings, reduced)
	})
	waitFor(t, "the node to omit the accepted finding", func() bool {
		return !hasCode(requestOK[wire.State](owner, http.MethodGet, "/health/state", nil).Reasons, reduced)
	})

	fourth := joinNode(t, owner, "node-4")
	awaitVoters()
	waitFor(t, "the acceptance to lapse", func() bool {
		return slices.ContainsFunc([]*daemon{first, second, fourth}, func(d *daemon) bool {
			return strings.Contains(d.stderr.String(), "removed the acceptance")
		})
	})
}

package systemtest

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/dev/testenv"
)

const clusterSettingsPath = "/api/v1/cluster/settings"

func changeSettings(owner *caller, set map[string]any) wire.ClusterSettingsChange {
	owner.d.t.Helper()
	return requestOK[wire.ClusterSettingsChange](owner, http.MethodPatch, clusterSettingsPath,
		wire.ChangeClusterSettingsRequest{Set: set, Confirm: true})
}

// finding returns the detail of a finding, or "" if the node does not report it.
func (d *daemon) finding(code string) string {
	d.t.Helper()
	for _, r := range requestOK[wire.State](d.as(""), http.MethodGet, "/health/state", nil).Reasons {
		if r.Code == code {
			return r.Detail
		}
	}
	return ""
}

func (d *daemon) servesVault() bool {
	d.t.Helper()
	transport := d.transport() // not a caller, which expects the REST API
	defer transport.CloseIdleConnections()
	r, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, d.url+"/v1/sys/seal-status", nil)
	if err != nil {
		d.t.Fatal(err)
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// shareSettings checks that a setting reaches every node, and that root can override it on one. It replaces the
// last of the nodes with a new process.
func shareSettings(t *testing.T, owner *caller, nodes []*daemon) {
	t.Helper()
	sink := map[string]any{"name": "down", "kind": "relp", "address": programs.FreeAddress(t)}
	preview := requestOK[wire.ClusterSettingsChange](owner, http.MethodPatch, clusterSettingsPath,
		wire.ChangeClusterSettingsRequest{Set: map[string]any{"audit.sinks": []any{sink}}, DryRun: true})
	if got := preview.FailedChecks(); len(got) != len(nodes) {
		t.Errorf("got %q, want every node to report the sink", got)
	}
	changeSettings(owner, map[string]any{"vault.enabled": true})
	for _, n := range nodes {
		waitFor(t, "the Vault-compatible API on "+n.url, n.servesVault)
	}

	last := nodes[len(nodes)-1]
	file := filepath.Join(last.dir, "config.yaml")
	const override = "vault: {enabled: false}\n"
	last.stop()
	edit(t, file, "version: 1\n", "version: 1\n"+override)
	last = start(t, last.dir, "serve", "--config", file)
	nodes[len(nodes)-1] = last
	waitFor(t, "a finding that names the setting", func() bool {
		return strings.Contains(nodes[0].finding("settings-differ"), "vault.enabled")
	})
	if last.servesVault() {
		t.Error("the node's file does not override the cluster setting")
	}
	edit(t, file, override, "")
	if err := last.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the cluster setting to apply again", last.servesVault)
}

// TestNoClusterSettingStopsANode restarts a node after its host has changed in ways that validation could not foresee.
func TestNoClusterSettingStopsANode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node")
	d := dev(t, dir)
	token, kmip := d.file("owner.token"), programs.FreeAddress(t)
	const secret = "a-metrics-token"
	changeSettings(d.retrying(token), map[string]any{
		"vault.enabled": true, "kmip.listen": kmip, "metrics.token": secret, "fips.mode": "preferred",
	})
	waitFor(t, "a request to restart", func() bool { return strings.Contains(d.finding("restart-needed"), "fips.mode") })
	waitFor(t, "the KMIP key, whose generation can outlast a shutdown on a busy host", func() bool {
		return strings.Contains(d.stderr.String(), "issued KMIP server certificate")
	})
	d.stop()
	saved := filepath.Join(dir, "cluster-settings.json")
	if text := d.file("cluster-settings.json"); strings.Contains(text+d.stderr.String()+auditText(t, dir), secret) {
		t.Error("a secret is stored or logged in the clear")
	}

	taken, err := net.Listen("tcp", kmip)
	if err := errors.Join(err, os.WriteFile(saved, []byte("{damaged"), 0o600)); err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	d = serve(t, dir)
	owner := d.retrying(token)
	node := requestOK[wire.ClusterSettings](owner, http.MethodGet, clusterSettingsPath, nil).Nodes[0]
	if len(node.Pending) > 0 || !strings.HasPrefix(fmt.Sprint(node.Rejected), "[kmip.listen: ") {
		t.Errorf("the node should have restarted for fips.mode and left out KMIP: %+v", node)
	}
	if !d.servesVault() || !strings.Contains(d.finding("settings-rejected"), "kmip") {
		t.Error("the node does not serve the other settings, or does not report the one that it left out")
	}

	p := owner.requireProblem(http.StatusBadRequest, "malformed-request", http.MethodPatch, clusterSettingsPath,
		wire.ChangeClusterSettingsRequest{Set: map[string]any{"metrics.listen": kmip, "vault.enabled": false}})
	if !strings.Contains(fmt.Sprint(p), ".listen") || !d.servesVault() {
		t.Errorf("an invalid change must be rejected by name and change nothing: %+v", p)
	}
	changeSettings(owner, map[string]any{"kmip.listen": ""})
	waitFor(t, "the finding to end", func() bool { return d.finding("settings-rejected") == "" })
	d.stop()
}

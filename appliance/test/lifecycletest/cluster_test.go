//go:build lifecycle

package lifecycletest

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/sys/seam"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/softhsm"
)

const credentialFile = "force-new.credential"

// node is a host with its own data directory, HSM and clock.
type node struct {
	name        string
	api, kmip   string // addresses
	dir         string // the data directory, which also holds the HSM and its PIN files
	config      string
	faultDir    string // see hsmtest.FaultsIn
	clockFile   string // see appliance/cmd/cryptoserved/seamclock.go
	clockOffset atomic.Int64
	store       *softhsm.Store // holds the key pairs to adopt

	http   *http.Client
	client *client.Client

	server    *process // nil while the node is stopped
	processes []*process
}

// now returns the time on the node's wall clock.
func (n *node) now() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }

// newNode prepares a host without data or HSM.
func (w *world) newNode() *node {
	n := &node{name: fmt.Sprint("node-", len(w.hosts)+1), api: programs.FreeAddress(w.t), kmip: programs.FreeAddress(w.t)}
	if w.withoutKMIP {
		n.kmip = ""
	}

	host := filepath.Join(w.dir, n.name)
	n.dir, n.faultDir = filepath.Join(host, "data"), filepath.Join(host, "faults")
	n.config, n.clockFile = filepath.Join(host, "config.yaml"), filepath.Join(host, "clock")
	w.must(os.MkdirAll(n.dir, 0o700))
	w.must(os.Mkdir(n.faultDir, 0o700))
	w.setClock(n, 0)
	w.writeConfig(n, len(w.hosts) == 0 && !w.initialCustodians)
	w.hosts = append(w.hosts, n)

	// Clients share the clock of the node, or they would reject its certificate during a clock jump.
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: w.roots, Time: n.now}}
	w.t.Cleanup(transport.CloseIdleConnections)
	n.http = &http.Client{Transport: transport, Timeout: time.Minute}
	var err error
	n.client, err = client.New(client.Config{
		Server: "https://" + n.api, Transport: transport, Retry: client.Retry{Attempts: 1}, Timeout: time.Minute,
	})
	w.must(err)
	return n
}

// writeConfig writes the configuration file. For a node that "cryptoserved dev" creates, it adds the paths of the HSM.
func (w *world) writeConfig(n *node, dev bool) {
	library, err := softhsm.Library()
	w.must(err)
	profile := "softhsm2"
	if w.deriveOnly {
		profile = "luna"
	}
	module, probeInterval := library, "5s"
	if !w.reliableHSM {
		module = hsmtest.Shim(w.t, library, hsmtest.FaultsIn(n.faultDir))
		probeInterval = "200ms"
	}
	config := fmt.Sprintf(`version: 1
data_dir: %q
listen: %q
audit: {segment_bytes: 4194304}
keys: {destroy_minimum: 0s}
vault: {enabled: true}
kmip: {listen: %q}
fips: {mode: preferred}
backup: {targets: [{name: share, directory: %q}]}
hsm:
  module: %q
  profile: %s
  probe_interval: %s
  wait: 20s
  stores: [%s]
`, n.dir, n.api, n.kmip, w.backupDir(), module, profile, probeInterval, w.storeConfig(n, library))
	if !dev {
		config += fmt.Sprintf("  softhsm_dir: %q\n  pin_file: %q\n  so_pin_file: %q\n",
			filepath.Join(n.dir, hsmDir), filepath.Join(n.dir, pinFile), filepath.Join(n.dir, soPINFile))
	}
	if w.clusterPort {
		config += fmt.Sprintf("cluster: {listen: %q, name: %s}\n", programs.FreeAddress(w.t), n.name)
	}
	w.must(os.WriteFile(n.config, []byte(config), 0o600))
}

// bootstrap creates the first node and returns a session token of its owner.
func (w *world) bootstrap() string {
	n := w.newNode()
	w.members, w.credential = []*node{n}, filepath.Join(n.dir, credentialFile)
	if w.initialCustodians {
		return w.bootstrapWithCustodians(n)
	}
	n.server = w.launch(n, "", "dev", "--dir", n.dir, "--listen", n.api, "--config", n.config)
	w.awaitLine(n.server, "ready")
	n.config = filepath.Join(n.dir, "config.yaml")
	w.roots.AppendCertsFromPEM([]byte(w.read(n.dir, "ca.pem")))
	return strings.TrimSpace(w.read(n.dir, "owner.token"))
}

// bootstrapWithCustodians runs the initial setup through the API.
func (w *world) bootstrapWithCustodians(n *node) string {
	dir, err := ceremony()
	w.must(err)
	w.start(n)
	w.awaitLine(n.server, "unprovisioned")
	var access struct{ Server, Certificate, Code string }
	w.must(json.Unmarshal([]byte(w.read(n.dir, "setup.json")), &access))
	setup, err := client.New(client.Config{
		Server: access.Server, CA: []byte(access.Certificate), Token: client.StaticToken(access.Code), Timeout: *patience,
	})
	w.must(err)
	answers := wire.FirstRun{Version: 1, Owners: []string{"first"}, Custodians: w.read(dir, "ceremony.pem")}
	record, err := setup.FirstRun(w.ctx, answers)
	w.must(err)
	w.must(setup.ConfirmRecord(w.ctx, record))
	w.roots.AppendCertsFromPEM([]byte(record.CA))
	w.custodians = true
	w.awaitLine(n.server, "ready")
	w.awaitReady(n)
	session, err := n.client.Login(w.ctx, wire.LoginRequest{Username: "first", Password: record.Owners[0].Password})
	w.must(err)
	return session.Token
}

func (w *world) read(path ...string) string {
	data, err := os.ReadFile(filepath.Join(path...))
	w.must(err)
	return string(data)
}

func (w *world) running() []*node {
	return filter(w.members, func(n *node) bool { return n.server != nil })
}

// start starts a stopped node without waiting for it.
func (w *world) start(n *node) {
	if n.server == nil {
		w.note("start %s", n.name)
		w.must(errOf(softhsm.Open(n.store.Dir()))) // repairs the token file
		n.server = w.launch(n, "", "serve", "--config", n.config)
	}
}

// startAll starts the stopped nodes and waits until every member is a healthy voter.
func (w *world) startAll() {
	w.t.Helper()
	for _, n := range w.members {
		w.start(n)
	}
	for _, n := range w.members {
		w.awaitReady(n)
	}
	if len(w.members) == 1 {
		return
	}
	w.operator("all nodes are healthy voters", func(c *client.Client) error {
		status, err := c.Cluster(w.ctx)
		if err == nil && (status.Voters != len(w.members) || status.Healthy != len(w.members)) {
			return pending("%d voters, %d healthy: %s", status.Voters, status.Healthy, status.FaultTolerance)
		}
		return err
	})
}

// halt sends SIGTERM or SIGKILL to nodes and waits until they have exited.
func (w *world) halt(signal syscall.Signal, nodes ...*node) {
	w.t.Helper()
	var servers []*process
	for _, n := range nodes {
		w.note("%s is %v", n.name, signal)
		n.server.signal(signal)
		servers, n.server = append(servers, n.server), nil
	}
	for _, p := range servers {
		if signal == syscall.SIGKILL {
			_ = w.wait(p) // it reports the signal
		} else {
			w.succeed(p)
		}
	}
}

// awaitReady waits until the readiness probe of a node passes.
func (w *world) awaitReady(n *node) {
	w.t.Helper()
	w.eventually(n.name+" is ready", func() error {
		response, err := n.http.Get("https://" + n.api + "/health/ready")
		if err != nil {
			return pending("%v", err)
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return pending("%s", w.describe(n))
		}
		return nil
	})
}

// describe returns the status that a node reports.
func (w *world) describe(n *node) string {
	state, err := n.client.State(w.ctx)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("status is %s %v", state.State, state.Reasons)
}

// awaitRound waits until every running node has started and finished a round of periodic tasks.
func (w *world) awaitRound() {
	w.t.Helper()
	rounds := func(n *node) int { return strings.Count(n.server.Output.String(), seam.RoundMarker) }
	want := map[*node]int{}
	for _, n := range w.running() {
		want[n] = rounds(n) + 2
	}
	w.eventually("periodic tasks run", func() error {
		if n := find(w.running(), func(n *node) bool { return rounds(n) < want[n] }); n != nil {
			return pending("on %s", n.name)
		}
		return nil
	})
}

// growCluster joins new nodes until the cluster has the size of the scenario.
func (w *world) growCluster() {
	for len(w.members) < w.nodes {
		w.members = append(w.members, w.join())
		w.startAll()
	}
}

// join joins a new node, without starting it. The flags are passed to "cryptoserved join".
func (w *world) join(flags ...string) *node {
	n, method := w.newNode(), "wrap"
	if w.deriveOnly {
		method = "preloaded"
		w.cloneHSM(w.members[0].dir, n.dir)
	}
	w.note("%s joins with method %s", n.name, method)
	var invitation wire.InvitedMember
	w.operator("invite a node", func(c *client.Client) (err error) {
		invitation, err = c.InviteMember(w.ctx, wire.InviteMemberRequest{})
		return err
	})
	p := w.launch(n, "", append([]string{"join", "--config", n.config, "--method", method, invitation.Code}, flags...)...)
	request, fingerprint := w.awaitLine(p, "join"), w.awaitLine(p, "fingerprint")
	w.operator("approve the join", func(c *client.Client) error {
		return ignore(errOf(c.ApproveJoin(w.ctx, request, fingerprint)), "conflict")
	})
	w.succeed(p)
	return n
}

// removeNode removes a stopped node from the cluster.
func (w *world) removeNode(n *node) {
	w.note("remove %s", n.name)
	w.operator("remove "+n.name, func(c *client.Client) error {
		status, err := c.Cluster(w.ctx)
		member := find(status.Members, func(m wire.ClusterMember) bool { return m.Name == n.name })
		if err != nil || member.Status == "removed" {
			return err
		}
		return retryConflict(errOf(c.RemoveMember(w.ctx, member.ID, wire.RemoveMemberRequest{Reason: "replaced"})))
	})
	w.members = slices.DeleteFunc(w.members, func(m *node) bool { return m == n })
}

// logTails returns the end of the log of each member.
func (w *world) logTails() string {
	var b strings.Builder
	for _, n := range w.members {
		fmt.Fprintf(&b, "log of %s:\n%s\n", n.name, n.processes[len(n.processes)-1].tail())
	}
	return b.String()
}

//go:build availability

package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
)

// vaultCluster is three Vault servers with Raft storage, default timings and the file audit device.
type vaultCluster struct {
	nodes     []*Node
	caller    *Caller
	unsealKey string
	token     string
}

// startVaultSite starts Vault on the same kind of hosts and disks as the appliance. Only the active node passes the
// load balancer's health check, so all clients use the leader.
func startVaultSite(b *testing.B) *site {
	v := &vaultCluster{nodes: newNodes(b, "vault", 3, mountPlainVolumes)}
	tlsDir := v.createCertificate(b)
	roots := (&daemonCluster{dir: tlsDir}).roots(b)
	v.caller = NewCaller(roots, clientTimeout)
	b.Cleanup(v.caller.Close)

	for _, n := range v.nodes {
		v.launch(b, n, tlsDir)
	}

	s := &site{name: "vault", cluster: v, roots: roots, direct: v.caller}
	s.newClients = func(b *testing.B, _ *Node) []*loadClient { return s.httpClients(b, nil) }
	v.initialize(b, s)
	s.populate(b)
	s.startHAProxy(b, filepath.Join(tlsDir, "ca.pem"), "/v1/sys/health")
	return s
}

// createCertificate returns a directory with a self-signed certificate for all nodes, ca.pem, and its key, key.pem.
func (v *vaultCluster) createCertificate(b *testing.B) string {
	names := "subjectAltName=DNS:" + publicName
	for _, n := range v.nodes {
		names += ",IP:" + n.Host.Addr.String()
	}

	dir := b.TempDir()
	mustRun(b, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
		"-subj", "/CN="+publicName, "-addext", names,
		"-out", filepath.Join(dir, "ca.pem"), "-keyout", filepath.Join(dir, "key.pem"))
	return dir
}

func (v *vaultCluster) launch(b *testing.B, n *Node, tlsDir string) {
	certificate := filepath.Join(tlsDir, "ca.pem")
	config, err := json.Marshal(object{
		"api_addr": apiURL(n), "cluster_addr": "https://" + n.Host.Addr.String() + ":8444", "disable_mlock": true,
		"storage": object{"raft": object{
			"path": n.DataDir, "node_id": n.Name,
			"retry_join": []object{{"leader_api_addr": apiURL(v.nodes[0]), "leader_ca_cert_file": certificate}},
		}},
		"listener": object{"tcp": object{
			"address": apiAddress(n), "tls_cert_file": certificate, "tls_key_file": filepath.Join(tlsDir, "key.pem"),
			"proxy_protocol_behavior": "allow_authorized", "proxy_protocol_authorized_addrs": n.Network.Addr().String(),
		}},
	})
	noError(b, err)
	noError(b, os.WriteFile(filepath.Join(n.DataDir, "config.json"), config, 0o600))

	// All nodes share the audit device's path, so it is relative to the working directory. The empty environment
	// keeps the user's own Vault settings out.
	n.Process = NewProcess(b, Spec{
		Name: n.Name, Path: "env", Host: n.Host, Logs: logDir(b),
		Args: []string{
			"--ignore-environment", "--chdir", n.DataDir,
			"PATH=" + os.Getenv("PATH"), "HOME=" + n.DataDir, "DBUS_SESSION_BUS_ADDRESS=disabled:",
			"vault", "server", "-config=config.json",
		},
	})
	noError(b, n.Process.Launch())
}

// initialize forms the cluster, enables what the clients use, and stores their credentials in s.
func (v *vaultCluster) initialize(b *testing.B, s *site) {
	type secrets struct {
		Keys  []string
		Token string `json:"root_token"`
	}
	initial, err := Read[secrets](s.post(b, "/v1/sys/init", object{"secret_shares": 1, "secret_threshold": 1}))
	noError(b, err)
	v.unsealKey = initial.Keys[0]
	v.token = initial.Token
	s.token = initial.Token
	noError(b, v.Settle(b.Context()))

	s.post(b, "/v1/sys/audit/file", object{"type": "file", "options": object{"file_path": "audit/audit.log"}})
	s.post(b, "/v1/sys/mounts/transit", object{"type": "transit"})
	s.post(b, "/v1/sys/mounts/secret", object{"type": "kv-v2"})
	s.post(b, "/v1/sys/auth/approle", object{"type": "approle"})
	s.post(b, "/v1/auth/approle/role/shop", object{"role_id": "shop", "token_ttl": "1h"})

	issued, err := Read[struct{ Data object }](s.post(b, "/v1/auth/approle/role/shop/secret-id", object{}))
	noError(b, err)
	s.login = object{"role_id": "shop", "secret_id": issued.Data["secret_id"]}
}

func (v *vaultCluster) Nodes() []*Node { return v.nodes }

// Leader returns the active node.
func (v *vaultCluster) Leader(ctx context.Context) (*Node, error) {
	for _, n := range v.nodes {
		if v.caller.Do(ctx, http.MethodGet, apiURL(n)+"/v1/sys/health", "", nil).Status == http.StatusOK {
			return n, nil
		}
	}
	return nil, errors.New("no Vault node is active")
}

// Settle unseals the nodes, and waits until all are voters and have caught up with the leader.
func (v *vaultCluster) Settle(ctx context.Context) error {
	return eventually(ctx, func() error {
		err := forEach(v.nodes, func(n *Node) error {
			return v.caller.Do(ctx, http.MethodPost, apiURL(n)+"/v1/sys/unseal", "", object{"key": v.unsealKey}).failure()
		})
		if err != nil {
			return err
		}

		leader, err := v.Leader(ctx)
		if err != nil {
			return err
		}
		return errors.Join(v.checkVoters(ctx, leader), v.checkReplication(ctx, leader))
	})
}

func (v *vaultCluster) checkVoters(ctx context.Context, leader *Node) error {
	reply := v.caller.Do(ctx, http.MethodGet, apiURL(leader)+"/v1/sys/storage/raft/autopilot/state", v.token, nil)
	state, err := Read[struct{ Data struct{ Voters []string } }](reply)
	if err == nil && len(state.Data.Voters) < len(v.nodes) {
		return fmt.Errorf("the only voters are %v", state.Data.Voters)
	}
	return err
}

func (v *vaultCluster) checkReplication(ctx context.Context, leader *Node) error {
	type progress struct {
		Applied uint64 `json:"raft_applied_index"`
	}
	read := func(n *Node) (progress, error) {
		return Read[progress](v.caller.Do(ctx, http.MethodGet, apiURL(n)+"/v1/sys/leader", "", nil))
	}

	want, err := read(leader)
	if err != nil {
		return err
	}
	return forEach(without(v.nodes, leader), func(n *Node) error {
		got, err := read(n)
		if err == nil && got.Applied < want.Applied {
			return fmt.Errorf("%s has applied %d of %d entries", n.Name, got.Applied, want.Applied)
		}
		return err
	})
}

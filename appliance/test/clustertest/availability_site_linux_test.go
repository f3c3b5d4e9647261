//go:build availability

package clustertest

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

const (
	publicName = "keys.example.com" // as in the manual; it appears only in certificates
	secretPath = "/v1/secret/data/database"
)

var secretBody = object{"data": object{"password": "example"}}

// site is a cluster that serves Vault's API behind HAProxy: the appliance, or Vault itself.
type site struct {
	name    string
	cluster interface {
		Nodes() []*Node
		Leader(context.Context) (*Node, error)
		Settle(context.Context) error
	}
	// newClients returns clients that start on the node first, if every node serves clients.
	newClients func(b *testing.B, first *Node) []*loadClient

	roots    *x509.CertPool
	direct   *Caller // bypasses the load balancer
	balancer string  // host:port

	token             string
	decryption, login object       // request bodies
	hsmRequests       []hsmRequest // those of the hsmClients
}

func apiAddress(n *Node) string { return n.Host.Addr.String() + ":8443" }
func apiURL(n *Node) string     { return "https://" + apiAddress(n) }

func startApplianceSite(b *testing.B) *site {
	ctx := b.Context()
	c := prepareInstalledCluster(b, mountPlainVolumes)
	c.adapters = true
	c.start(b)

	n := c.nodes[0]
	settings := object{"service_name": publicName, "proxy_protocol": []string{n.Network.Addr().String()}}
	change := object{"set": settings, "confirm": true}
	noError(b, c.send(ctx, n, http.MethodPatch, "/api/v1/cluster/settings", c.Admin, change).failure())

	files := &daemonCluster{dir: n.DataDir}
	s := &site{
		name: "appliance", cluster: c, roots: files.roots(b), direct: c.Caller,
		token: files.read(b, "vault.token"), login: createAppRole(b, c),
	}
	s.populate(b)
	s.startHAProxy(b, filepath.Join(n.DataDir, "ca.pem"), "/health/ready")

	ciphertext, result := c.Encrypt(ctx, n, createGrants(b, c, 1)[0])
	if result.Outcome != OK {
		b.Fatalf("encrypt: %+v", result)
	}

	s.newClients = func(b *testing.B, first *Node) []*loadClient {
		return append(s.httpClients(b, first), c.goClient(b, first, ciphertext), c.pythonClient(b, first, ciphertext))
	}
	return s
}

// mountPlainVolumes leaves a node's syncs alone. A Disk makes each one wait for this process, so a burst of work in the
// clients would slow the disks of healthy nodes.
func mountPlainVolumes(tb testing.TB, n *Node) {
	mountVolumes(tb, n)
	n.Disk = nil
}

// interceptSyncs restarts each node with a Disk, unless it has one.
func (s *site) interceptSyncs(b *testing.B) {
	ctx, cancel := context.WithTimeout(b.Context(), 3*settleTimeout)
	defer cancel()

	for _, n := range s.cluster.Nodes() {
		if n.Disk != nil {
			continue
		}
		n.Disk = &Disk{}
		n.Process.SetDisk(n.Disk)

		noError(b, n.Process.Stop(ctx))
		noError(b, n.Process.Launch())
		noError(b, s.cluster.Settle(ctx))
	}
}

// createAppRole returns the body of a login request.
func createAppRole(b *testing.B, c *realCluster) object {
	post := func(path string, body object) Response {
		return c.send(b.Context(), c.nodes[0], http.MethodPost, path, c.Admin, body)
	}

	app, err := Read[wire.IssuedApplication](post(applications, object{
		"name": "shop", "keyless": true, "secret_grants": []object{{"store": "secret", "path": "*", "read": true}},
	}))
	noError(b, err)

	path := applications + "/" + app.Application.ID + "/opaque-tokens"
	issued, err := Read[wire.IssuedOpaqueToken](post(path, object{"approle": true}))
	noError(b, err)
	return object{"role_id": issued.RoleID, "secret_id": issued.SecretID}
}

// post sends a request to Vault's API until it succeeds, because a new mount rejects requests for a moment.
func (s *site) post(b *testing.B, path string, body object) (reply Response) {
	b.Helper()
	noError(b, eventually(b.Context(), func() error {
		reply = s.direct.Do(b.Context(), http.MethodPost, apiURL(s.cluster.Nodes()[0])+path, s.token, body)
		return reply.failure()
	}))
	return reply
}

// populate creates the secret and the ciphertext that the HTTP clients request.
func (s *site) populate(b *testing.B) {
	s.post(b, secretPath, secretBody)

	encrypted, err := Read[struct{ Data object }](s.post(b, "/v1/transit/encrypt/orders", object{"plaintext": "aGk="}))
	noError(b, err)
	s.decryption = object{"ciphertext": encrypted.Data["ciphertext"]}
}

// startHAProxy runs the manual's passthrough example, with only its addresses and paths replaced.
func (s *site) startHAProxy(b *testing.B, caFile, healthPath string) {
	page, err := os.ReadFile("../../docs/operate/load-balancers.md")
	noError(b, err)
	example := regexp.MustCompile("(?s)# HAProxy passthrough\n.*?```text\n(.*?)```").FindSubmatch(page)
	if example == nil {
		b.Fatal("the manual has no example of HAProxy passthrough")
	}

	config := string(example[1])
	replace := func(old, replacement string) {
		if !strings.Contains(config, old) {
			b.Fatalf("the manual's example lacks %q", old)
		}
		config = strings.ReplaceAll(config, old, replacement)
	}

	s.balancer = programs.FreeAddress(b)
	replace("bind :443", "bind "+s.balancer)
	replace("/etc/haproxy/company-ca.pem", caFile)
	replace("/health/ready", healthPath)
	for i, n := range s.cluster.Nodes() {
		replace(fmt.Sprintf("node-%d.example.com:8443", i+1), apiAddress(n))
	}

	file := filepath.Join(b.TempDir(), "haproxy.cfg")
	noError(b, os.WriteFile(file, []byte(config), 0o600))
	proxy := NewProcess(b, Spec{Name: "haproxy-" + s.name, Path: "haproxy", Args: []string{"-db", "-f", file}, Logs: logDir(b)})
	noError(b, proxy.Launch())
}

//go:build clients && !race

package systemtest

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

const (
	// debianPython is the interpreter that can import Debian's packages.
	debianPython = "/usr/bin/python3"
	// exitTempFail is EX_TEMPFAIL, with which pykmip_calls.py reports that the cluster was unavailable.
	exitTempFail = 75
)

// kmipRecipe returns the code blocks of the manual's KMIP page that are in the given language.
func kmipRecipe(t *testing.T, language string) string {
	t.Helper()
	return recipe(t, "operate/kmip.md", language)
}

// recipe returns the code blocks of a page of the manual that are in the given language.
func recipe(t *testing.T, path, language string) string {
	t.Helper()
	return strings.Join(recipeBlocks(t, path, language), "")
}

// recipeBlocks is like recipe, for blocks that are separate files.
func recipeBlocks(t *testing.T, path, language string) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + path)
	noError(t, err)
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllSubmatch(page, -1) {
		blocks = append(blocks, string(block[1]))
	}
	if len(blocks) == 0 {
		t.Fatalf("the page has no %s block", language)
	}
	return blocks
}

// kmipNode is a development node with a KMIP port.
type kmipNode struct {
	*daemon
	address string
}

// kmipHost is a host with the CLI, which is logged in as an owner, and a directory for a KMIP client's files.
type kmipHost struct {
	t          *testing.T
	dir, token string
}

func newKMIPHost(t *testing.T, token string) *kmipHost {
	return &kmipHost{t: t, dir: t.TempDir(), token: token}
}

// run runs a program whose calls go to node n, and returns its standard output. If the program reports that the cluster
// was unavailable, run repeats it, because on a busy host a cluster can lose its leader at any moment.
func (h *kmipHost) run(n kmipNode, program string, args ...string) string {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), startTimeout)
	defer cancel()
	for deadline := time.Now().Add(2 * time.Minute); ; {
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir, cmd.Stderr = h.dir, &stderr
		cmd.Env = append(os.Environ(), "HOME="+h.dir, "PATH="+filepath.Dir(cliPath(h.t))+":"+os.Getenv("PATH"),
			"CRYPTOSERVE_SERVER="+n.url, "CRYPTOSERVE_CA="+filepath.Join(n.dir, "ca.pem"), "CRYPTOSERVE_TOKEN="+h.token)
		out, err := cmd.Output()
		if err == nil {
			return string(out)
		}
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != exitTempFail || time.Now().After(deadline) {
			h.t.Fatalf("%s %q: got %v, want success\n%s", program, args, err, &stderr)
		}
		h.t.Logf("repeating %q after: %s", args, &stderr)
	}
}

// configure writes the manual's PyKMIP configuration for the files of a client.
func (h *kmipHost) configure(n kmipNode, client string) {
	h.t.Helper()
	host, port, err := net.SplitHostPort(n.address)
	noError(h.t, err)
	text := strings.NewReplacer("db-1", client, "node-1.example.com, node-2.example.com, node-3.example.com", host, "5696", port).
		Replace(kmipRecipe(h.t, "ini"))
	noError(h.t, os.WriteFile(filepath.Join(h.dir, "pykmip.conf"), []byte(text), 0o600))
}

// pykmip runs a step of pykmip_calls.py as the given client.
func (h *kmipHost) pykmip(n kmipNode, client string, step ...string) []string {
	h.t.Helper()
	h.configure(n, client)
	return strings.Fields(h.run(n, debianPython, append([]string{kmipScript(h.t, "pykmip_calls.py")}, step...)...))
}

func kmipScript(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("testdata", name))
	noError(t, err)
	return path
}

func devWithKMIP(t *testing.T) kmipNode {
	t.Helper()
	address := programs.FreeAddress(t)
	return kmipNode{dev(t, filepath.Join(t.TempDir(), "node"), "--kmip", address), address}
}

// TestPyKMIP follows the manual's KMIP page on a three-node cluster.
func TestPyKMIP(t *testing.T) {
	t.Parallel()
	dir, address := filepath.Join(t.TempDir(), "node-1"), programs.FreeAddress(t)
	first := kmipNode{start(t, dir, append(memberArgs(t, dir), "--kmip", address)...), address}
	token := first.file("owner.token")
	owner := first.retrying(token)

	// These steps cannot be repeated, so they run while there is only one node, which never loses an election.
	host := newKMIPHost(t, token)
	host.run(first, "bash", "-euc", kmipRecipe(t, "sh")+"cryptoserve kmip enroll neighbor")
	host.configure(first, "db-1")
	if out := host.run(first, debianPython, "-c", kmipRecipe(t, "python")); out != "32\n" {
		t.Errorf("the example printed %q", out)
	}
	tenant := postCreated[wire.InvitedTenant](owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"})
	blue := newKMIPHost(t, acceptInvitation(t, first.daemon, tenant.InvitationCode, "blue-owner"))
	blue.run(first, "bash", "-euc", "cryptoserve kmip enroll db-1")

	nodes := map[string]kmipNode{"node-1": first}
	for _, name := range []string{"node-2", "node-3"} {
		address := programs.FreeAddress(t)
		nodes[name] = kmipNode{joinNode(t, owner, name, "--kmip", address), address}
	}
	// leader waits for three healthy voters and returns the leader's name.
	leader := func() (name string) {
		waitFor(t, "three healthy voters and a leader", func() bool {
			c := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil)
			i := slices.IndexFunc(c.Members, func(m wire.ClusterMember) bool { return m.ID == c.Leader })
			if i >= 0 {
				name = c.Members[i].Name
			}
			return i >= 0 && c.Voters == len(nodes) && c.Healthy == len(nodes)
		})
		return name
	}
	leader()

	host.pykmip(nodes["node-2"], "db-1", "lifecycle")
	key := host.pykmip(first, "db-1", "create") // its identifier and digest
	host.pykmip(nodes["node-3"], "neighbor", "hidden", key[0])
	blue.pykmip(nodes["node-3"], "db-1", "hidden", key[0])
	host.pykmip(nodes["node-3"], "db-2", "disable", "db-2", key[0])

	killed := leader()
	nodes[killed].kill()
	delete(nodes, killed)
	for _, n := range nodes {
		host.pykmip(n, "db-1", "get", key[0], key[1])
		host.pykmip(n, "db-1", "create")
	}
}

// TestPyKMIPAfterRestore fetches a key after a master key rotation, and after the node is rebuilt from a backup.
func TestPyKMIPAfterRestore(t *testing.T) {
	t.Parallel()
	n := devWithKMIP(t)
	owner, host := n.as("owner.token"), newKMIPHost(t, n.file("owner.token"))
	host.run(n, "bash", "-euc", "cryptoserve kmip enroll db-1")
	key := host.pykmip(n, "db-1", "create")
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{})
	host.pykmip(n, "db-1", "get", key[0], key[1])

	postCreated[map[string]any](owner, "/api/v1/backups", struct{}{})
	n.stop()
	for _, name := range []string{"raft", "audit", "audit-statement", "node.json", "force-new.credential"} {
		removeAll(t, filepath.Join(n.dir, name))
	}
	config := filepath.Join(n.dir, "config.yaml")
	if out, code := run(t, "restore", "--config", config); code != 0 {
		t.Fatalf("restore exited with %d:\n%s", code, out)
	}
	n.daemon = start(t, n.dir, "serve", "--config", config)
	host.pykmip(n, "db-1", "get", key[0], key[1])
}

func TestLibmongocrypt(t *testing.T) {
	t.Parallel()
	n := devWithKMIP(t)
	host := &kmipHost{t: t, dir: n.dir}
	host.run(n, debianPython, kmipScript(t, "mongocrypt_calls.py"), n.address, "ca.pem", "kmip-client.pem", "kmip-client.key")
}

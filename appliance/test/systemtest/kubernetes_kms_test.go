//go:build kubernetes

package systemtest

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

const secretsPath = "/api/v1/namespaces/shop/secrets"

// encryptedCluster is a kube-apiserver with the KMS plugin.
type encryptedCluster struct {
	*kubernetes

	pluginCommand []string
	plugin        *programs.Process
	secrets       map[string]string // values by name
}

func (c *encryptedCluster) restartPlugin() {
	if c.plugin != nil {
		noError(c.t, c.plugin.Stop(syscall.SIGKILL)) // leaves a stale socket
	}
	plugin := runUntilCleanup(c.t, c.pluginCommand[0], c.pluginCommand[1:]...)
	c.plugin = plugin
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("log of the plugin:\n%s", plugin.Output)
		}
	})
}

func (c *encryptedCluster) call(method, path, body string) []byte {
	c.t.Helper()
	text, err := c.request(c.adminToken, method, path, body)
	if err != nil {
		c.t.Fatal(err)
	}
	return text
}

// write creates a secret and returns the ID of the key version that protects it.
func (c *encryptedCluster) write() (keyID string) {
	c.t.Helper()
	name, value := fmt.Sprint("secret-", len(c.secrets)), rand.Text()
	c.create(secretsPath, fmt.Sprintf(`{"metadata":{"name":%q},"stringData":{"password":%q}}`, name, value))
	c.secrets[name] = value
	return c.keyID(name)
}

// rewrite stores a secret again, unchanged, like 'kubectl replace'.
func (c *encryptedCluster) rewrite(name string) {
	c.t.Helper()
	c.call(http.MethodPut, secretsPath+"/"+name, string(c.call(http.MethodGet, secretsPath+"/"+name, "")))
}

func (c *encryptedCluster) etcdValue(name string) []byte {
	c.t.Helper()
	out, err := exec.Command("etcdctl", "--endpoints", c.etcdURL, "get", "--print-value-only", "/registry/secrets/shop/"+name).Output()
	if err != nil || len(out) == 0 {
		c.t.Fatalf("etcd has no value for %s: %v", name, err)
	}
	return out
}

var storedKeyID = regexp.MustCompile(`key_kubernetes_[0-9a-f]{16}`)

// keyID returns the key ID in a secret's etcd value, or "" if the plugin does not protect the secret.
func (c *encryptedCluster) keyID(name string) string {
	c.t.Helper()
	value := c.etcdValue(name)
	if !bytes.HasPrefix(value, []byte("k8s:enc:kms:v2:cryptoserve:")) {
		return ""
	}
	return string(storedKeyID.Find(value))
}

// requireSecrets checks that kube-apiserver returns every secret, and that etcd has none of them in plaintext.
func (c *encryptedCluster) requireSecrets(when string) {
	c.t.Helper()
	for name, want := range c.secrets {
		var secret struct{ Data struct{ Password []byte } }
		err := json.Unmarshal(c.call(http.MethodGet, secretsPath+"/"+name, ""), &secret)
		if err != nil || string(secret.Data.Password) != want {
			c.t.Fatalf("%s: %s has the wrong value: %v", when, name, err)
		}
		if c.keyID(name) == "" || holdsPlaintext(c.etcdValue(name), want) {
			c.t.Fatalf("%s: %s is not encrypted in etcd", when, name)
		}
	}
	c.t.Logf("%s: read %d secrets", when, len(c.secrets))
}

func holdsPlaintext(data []byte, value string) bool {
	return bytes.Contains(data, []byte(value)) || bytes.Contains(data, []byte(base64.StdEncoding.EncodeToString([]byte(value))))
}

// onDisk returns the names of the secrets whose plaintext is in etcd's database or write-ahead log.
func (c *encryptedCluster) onDisk() (names []string) {
	c.t.Helper()
	err := filepath.WalkDir(c.etcdDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		for name, value := range c.secrets {
			if holdsPlaintext(data, value) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return names
}

// TestKMSPlugin runs kube-apiserver and the plugin, with the packaged configuration files, against three nodes.
func TestKMSPlugin(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node-1")
	first := start(t, dir, memberArgs(t, dir)...)
	ownerToken := first.file("owner.token")
	owner := first.retrying(ownerToken)
	nodes := map[string]*daemon{"node-1": first, "node-2": joinNode(t, owner, "node-2"), "node-3": joinNode(t, owner, "node-3")}
	awaitHealthy := func() {
		waitFor(t, "three healthy voters", func() bool {
			cluster := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil)
			return cluster.Voters == len(nodes) && cluster.Healthy == len(nodes)
		})
	}
	awaitHealthy()

	etc := t.TempDir()
	build := func(program string) string {
		path, err := programs.Build(t.TempDir(), program)
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	cliPath := build(programs.CLI)
	cli := func(args ...string) {
		t.Helper()
		cmd := exec.Command(cliPath, args...)
		cmd.Env = []string{
			"CRYPTOSERVE_HOME=" + t.TempDir(), "CRYPTOSERVE_SERVER=" + owner.d.url, "CRYPTOSERVE_TOKEN=" + ownerToken,
			"CRYPTOSERVE_CA=" + filepath.Join(dir, "ca.pem"),
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	cli("context", "create", "kubernetes")
	cli("app", "create", "kubernetes", "--grant", "kubernetes", "--out-dir", etc)
	credential, _ := filepath.Glob(filepath.Join(etc, "app_*.json"))
	if len(credential) != 1 || os.Rename(credential[0], filepath.Join(etc, "credential.json")) != nil {
		t.Fatalf("credential files: %v", credential)
	}
	socket := filepath.Join(etc, "kms.sock")
	packaged := func(name string) string {
		text, err := os.ReadFile("../../../tools/package/kms/" + name)
		if err != nil {
			t.Fatal(err)
		}
		paths := strings.NewReplacer("#socket: /run/cryptoserve-kms", "socket: "+etc, "/run/cryptoserve-kms/kms.sock", socket)
		return writeTestFile(t, filepath.Join(etc, name), []byte(paths.Replace(string(text))))
	}
	c := &encryptedCluster{
		kubernetes: startKubernetes(t), secrets: map[string]string{},
		pluginCommand: []string{build(programs.KMS), "serve", "--config", packaged("config.yaml")},
	}
	activeKey := func() string {
		return requestOK[wire.ContextDetail](owner, http.MethodGet, "/api/v1/contexts/kubernetes", nil).KeyID
	}
	// writeUnderActiveKey waits until kube-apiserver has noticed a rotation. Its health check calls Status.
	writeUnderActiveKey := func() string {
		want := activeKey()
		c.write()
		last := fmt.Sprint("secret-", len(c.secrets)-1)
		waitFor(t, "a secret under "+want, func() bool {
			_, _ = c.request(c.adminToken, http.MethodGet, "/healthz", "")
			c.rewrite(last)
			return c.keyID(last) == want
		})
		return want
	}

	c.write() // before encryption is enabled
	c.restartPlugin()
	c.args = append(c.args, "--encryption-provider-config", packaged("encryption-configuration.yaml"))
	c.restart()
	c.rewrite("secret-0")
	oldKey := writeUnderActiveKey()
	c.requireSecrets("after enabling encryption")

	cli("context", "rotate", "kubernetes")
	if newKey := writeUnderActiveKey(); newKey == oldKey || c.keyID("secret-1") != oldKey {
		t.Fatalf("the secrets use %s and %s, want two key versions", c.keyID("secret-1"), newKey)
	}
	c.requireSecrets("after a key rotation")

	// Each restart of kube-apiserver empties its cache, so it must have the plugin decrypt the seed of every key version.
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{RotateKeys: true})
	cli("context", "change", "kubernetes", "--algorithm", "AES-256-GCM+ML-KEM-1024") // exceeds 1 kB
	c.restartPlugin()
	c.restart()
	writeUnderActiveKey()
	c.requireSecrets("after a master key rotation and a restart of kube-apiserver and the plugin")

	inUse := func() *daemon {
		record := requestOK[wire.AuditResponse](owner, http.MethodGet, "/api/v1/audit?action=crypto.decrypt", nil).Records[0]
		members := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil).Members
		return nodes[members[slices.IndexFunc(members, func(m wire.ClusterMember) bool { return m.ID == record.Node })].Name]
	}
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		awaitHealthy()
		victim := inUse()
		if err := victim.cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			if n != victim {
				owner = n.retrying(ownerToken)
			}
		}
		c.restart()
		c.write()
		c.requireSecrets(fmt.Sprintf("with %s %v", filepath.Base(victim.dir), signal))
		if signal == syscall.SIGSTOP {
			_ = victim.cmd.Process.Signal(syscall.SIGCONT) // awaitHealthy checks the effect
		} else {
			<-victim.process.Done()
			nodes[filepath.Base(victim.dir)] = start(t, victim.dir, victim.cmd.Args[1:1+len(memberArgs(t, victim.dir))]...)
		}
	}

	awaitHealthy()
	backup := postCreated[wire.BackupRun](owner, "/api/v1/backups", struct{}{}).Backup
	cli("context", "rotate", "kubernetes")
	c.restartPlugin()
	c.restart()
	rotated := writeUnderActiveKey()
	cli("backup", "restore", backup, "--confirm", backup, "--force", "--reason", "test")
	if key := activeKey(); key != rotated { // KMS v2 forbids a return to an earlier key ID
		t.Errorf("the restore changed the active key from %s to %s", rotated, key)
	}
	c.restart()
	c.write()
	c.requireSecrets("after restoring a backup from before the last rotation")

	if names := c.onDisk(); !slices.Equal(names, []string{"secret-0"}) {
		t.Errorf("etcd's files hold the plaintext of %v, want only the secret from before encryption was enabled", names)
	}
}

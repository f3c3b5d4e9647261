package systemtest

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

const adoptionsPath = "/api/v1/key-adoptions"

// mustExec runs a program with additional environment variables and returns its standard output.
func mustExec(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), program, args...)
	var stderr strings.Builder
	c.Env, c.Stderr = append(os.Environ(), env...), &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &stderr)
	}
	return string(out)
}

func writeTempFile(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// foreignToken is a PKCS#11 token whose keys are managed with pkcs11-tool.
type foreignToken struct {
	t *testing.T
	hsm.Config
}

func (f foreignToken) tool(args ...string) string {
	f.t.Helper()
	return mustExec(f.t, f.Env, "pkcs11-tool", slices.Concat(
		[]string{"--module", f.Module, "--token-label", f.TokenLabel, "--login", "--pin", hsmtest.PIN}, args)...)
}

func (f foreignToken) generate(keyType, label, id string) {
	f.t.Helper()
	f.tool("--keypairgen", "--key-type", keyType, "--label", label, "--id", id, "--usage-sign", "--usage-decrypt")
}

func (f foreignToken) store(name, pin, tenant string) config.StoreConfig {
	return config.StoreConfig{
		Name: name, Module: f.Module, Token: f.TokenLabel, Env: f.Env, Tenants: []string{tenant},
		PINFile: writeTempFile(f.t, []byte(pin)),
	}
}

// restartWithStores restarts a development node with the given key stores.
func restartWithStores(t *testing.T, d *daemon, stores ...config.StoreConfig) *daemon {
	t.Helper()
	d.stop()
	path := filepath.Join(d.dir, "config.yaml")
	c, err := config.Load(path)
	if err == nil {
		c.HSM.Stores = stores
		err = c.Write(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return start(t, d.dir, "dev", "--dir", d.dir, "--listen", strings.TrimPrefix(d.url, "https://"))
}

// TestAdoptedKeysSignOnEveryNode adopts key pairs that pkcs11-tool created, verifies their signatures with OpenSSL, and
// checks that a faulty key or store affects nothing else.
func TestAdoptedKeysSignOnEveryNode(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for _, program := range []string{"pkcs11-tool", "openssl"} {
		_, err := exec.LookPath(program)
		testenv.Require(t, err)
	}
	t.Parallel()
	token := foreignToken{t, hsmtest.SoftHSM(t)}
	token.generate("EC:prime256v1", "issuing-ca", "01")
	token.generate("rsa:2048", "code-signing", "02")
	token.generate("EC:prime256v1", "issuing-ca-2", "03")
	token.generate("EC:prime256v1", "twin", "04")
	token.generate("EC:prime256v1", "twin", "05")
	token.generate("EC:prime256v1", "cs-node", "06")
	pki := token.store("pki", hsmtest.PIN, "default")
	stores := []config.StoreConfig{pki, foreignToken{t, hsmtest.SoftHSM(t)}.store("locked", "wrong-pin", "default")}

	dir := filepath.Join(t.TempDir(), "node-1")
	first := restartWithStores(t, start(t, dir, memberArgs(t, dir)...), stores...)
	ownerToken, appToken := first.file("owner.token"), first.file("app.token")
	owner := first.retrying(ownerToken)
	nodes := []*daemon{first, joinNode(t, owner, "node-2"), joinNode(t, owner, "node-3")}
	awaitHealthy := func() {
		waitFor(t, "three healthy voters", func() bool {
			c := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil)
			return c.Voters == len(nodes) && c.Healthy == len(nodes)
		})
	}
	adoption := func(name, uri, algorithm string) wire.AdoptKeyRequest {
		return wire.AdoptKeyRequest{Name: name, Context: "user-pii", Store: "pki", URI: uri, Algorithm: algorithm}
	}
	requireRejected := func(req wire.AdoptKeyRequest) wire.Problem {
		t.Helper()
		return owner.requireProblem(http.StatusConflict, "conflict", http.MethodPost, adoptionsPath, req)
	}
	awaitHealthy()
	nodes[1] = restartWithStores(t, nodes[1], pki)
	awaitHealthy()
	if p := requireRejected(adoption("ca", "pkcs11:id=%01", "ECDSA-P256")); !strings.Contains(p.Detail, "node-3") {
		t.Errorf("the error does not name the node that lacks the store: %s", p.Detail)
	}
	nodes[2] = restartWithStores(t, nodes[2], pki)
	awaitHealthy()

	env := []string{
		"CRYPTOSERVE_SERVER=" + first.url, "CRYPTOSERVE_CA=" + filepath.Join(dir, "ca.pem"),
		"CRYPTOSERVE_TOKEN_FILE=" + filepath.Join(dir, "owner.token"), "CRYPTOSERVE_HOME=" + t.TempDir(),
	}
	cli := func(command string, want ...string) {
		t.Helper()
		out := mustExec(t, env, cliPath(t), strings.Fields(command)...)
		t.Logf("%s\n%s", command, out)
		for _, text := range want {
			if !strings.Contains(out, text) {
				t.Errorf("the output of %q lacks %q", command, text)
			}
		}
	}
	cli("key stores", "pki", "locked")
	cli("key discover --store pki", "object=issuing-ca", "object=code-signing")
	cli("key adopt ca --yes --context user-pii --store pki --label issuing-ca --algorithm ECDSA-P256")
	cli("key show ca", "pki", "object=issuing-ca")
	postCreated[wire.Key](owner, adoptionsPath, adoption("code", "pkcs11:id=%02", "RSA-PKCS1-2048"))

	message := []byte("release 1.0")
	sign := func(key string) wire.SignRequest { return wire.SignRequest{Key: key, Message: message} }
	requireSigns := func(d *daemon, key, id string) {
		t.Helper()
		public := filepath.Join(t.TempDir(), "public.der")
		token.tool("--read-object", "--type", "pubkey", "--id", id, "--output-file", public)
		signed := requestOK[wire.SignResponse](d.retrying(appToken), http.MethodPost, "/api/v1/crypto/sign", sign(key))
		mustExec(t, nil, "openssl", "dgst", "-sha256", "-keyform", "DER", "-verify", public,
			"-signature", writeTempFile(t, signed.Signature), writeTempFile(t, message))
	}
	for _, d := range nodes {
		requireSigns(d, "ca", "01")
		requireSigns(d, "code", "02")
	}
	cli("key adopt ca --yes --context user-pii --store pki --label issuing-ca-2 --algorithm ECDSA-P256")
	awaitApplied(ownerToken, nodes...)
	requireSigns(nodes[1], "ca", "03")

	requireRejected(adoption("decrypt", "pkcs11:id=%02", "RSA-OAEP-2048"))
	locked := adoption("other", "pkcs11:object=any", "ECDSA-P256")
	locked.Store = "locked"
	first.with(ownerToken).requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost,
		adoptionsPath, locked)
	for _, uri := range []string{
		"pkcs11:object=twin", "pkcs11:id=%06", "pkcs11:object=absent", "pkcs11:id=%04?pin-value=1234",
		"pkcs11:id=%04;module-path=x",
	} {
		status, _, body := owner.do(http.MethodPost, adoptionsPath, adoption("other", uri, "ECDSA-P256"))
		var p wire.Problem
		if err := json.Unmarshal(body, &p); err != nil || status/100 != 4 || p.Detail == "" {
			t.Errorf("adopting %s: %d %s", uri, status, body)
		}
		t.Logf("%s: %s", uri, body)
	}

	token.tool("--delete-object", "--type", "privkey", "--id", "03")
	token.tool("--delete-object", "--type", "pubkey", "--id", "03")
	token.generate("EC:prime256v1", "issuing-ca-2", "03")
	requireKeyState := func(d *daemon, key string) {
		t.Helper()
		d.retrying(appToken).requireProblem(http.StatusConflict, "key-state", http.MethodPost, "/api/v1/crypto/sign",
			sign(key))
	}
	requireKeyState(first, "ca")
	requireSigns(first, "code", "02")

	pki.Tenants = []string{"acme"}
	nodes[2] = restartWithStores(t, nodes[2], pki)
	awaitHealthy()
	requireKeyState(nodes[2], "code")
	if n := strings.Count(token.tool("--list-objects", "--type", "privkey"), "Private Key Object"); n != 6 {
		t.Errorf("the store has %d private keys, want 6", n)
	}
	for _, d := range nodes {
		d.stop()
	}
}

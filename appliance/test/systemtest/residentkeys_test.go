package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/softhsm"
	"cryptoserve/tools/dev/testenv"
)

// joinWithHSM joins a node whose HSM already holds the master key, and starts it.
func joinWithHSM(t *testing.T, owner *caller, name, method string, c hsm.Config) *daemon {
	t.Helper()
	dir, config := filepath.Join(t.TempDir(), name), writeTokenConfig(t, c)
	edit(t, config, "version: 1\n", fmt.Sprintf("version: 1\ndata_dir: %q\nlisten: %q\naudit: {segment_bytes: 4194304}\n"+
		"cluster: {listen: %q, name: %s}\n", dir, programs.FreeAddress(t), programs.FreeAddress(t), name))
	invited := postCreated[wire.InvitedMember](owner, "/api/v1/cluster/invitations", wire.InviteMemberRequest{})
	join, _ := launch(t, "join", "--config", config, "--method", method, invited.Code)
	request, fingerprint := join.awaitLine("join "), join.awaitLine("fingerprint ")
	requestOK[wire.Join](owner, http.MethodPost, "/api/v1/cluster/joins/"+request+"/approve",
		wire.ApproveJoinRequest{Fingerprint: fingerprint})
	if err := join.process.Wait(); err != nil {
		t.Fatalf("%s failed to join: %v", name, err)
	}
	return start(t, owner.d.dir, "serve", "--config", config) // the first node's directory has the CA certificate
}

// cloneToken copies a SoftHSM2 token, as a vendor's cloning tool would.
func cloneToken(t *testing.T, c hsm.Config) hsm.Config {
	t.Helper()
	store, err := softhsm.Create(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	tokens := func(env []string) string {
		_, conf, _ := strings.Cut(env[0], "=")
		return filepath.Join(filepath.Dir(conf), "tokens")
	}
	if err := os.CopyFS(tokens(store.Env()), os.DirFS(tokens(c.Env))); err != nil {
		t.Fatal(err)
	}
	c.Env = store.Env()
	return c
}

// TestResidentKeysInACluster runs three nodes on one simulated Luna HSM, and then adds a node with a separate HSM.
func TestResidentKeysInACluster(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	vendors := hsmtest.Vendors()
	shared := vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == "luna" })].Token(t)
	dir := filepath.Join(t.TempDir(), "node-1")
	first := start(t, dir, append(memberArgs(t, dir), "--config", writeTokenConfig(t, shared))...)
	owner, app := first.retrying(first.file("owner.token")), first.file("app.token")
	separate := cloneToken(t, shared)
	nodes := []*daemon{
		first, joinWithHSM(t, owner, "node-2", "shared", shared), joinWithHSM(t, owner, "node-3", "shared", shared),
	}

	request := wire.CreateKeyRequest{Name: "invoices", Context: "general", Algorithm: "ECDSA-P256", Protection: "hsm"}
	if key := postCreated[wire.Key](owner, keysPath, request); key.Versions[0].Storage != "resident" || len(key.Warnings) != 1 {
		t.Errorf("created %+v", key)
	}
	sign := wire.SignRequest{Key: "invoices", Message: []byte("hello")}
	for _, n := range nodes {
		requestOK[wire.SignResponse](n.retrying(app), http.MethodPost, cryptoPath+"sign", sign)
	}

	late := joinWithHSM(t, owner, "node-4", "preloaded", separate)
	poll(t, "the finding about the missing key", func() bool {
		reasons := requestOK[wire.State](late.retrying(app), http.MethodGet, "/health/state", nil).Reasons
		return slices.ContainsFunc(reasons, func(r wire.Reason) bool { return r.Code == "hsm-key-unusable" })
	})
	problem := owner.requireProblem(http.StatusConflict, "conflict", http.MethodPost, keysPath+"/invoices/rotate", nil)
	if !strings.Contains(problem.Detail, "node-4") {
		t.Errorf("the error does not name the node: %s", problem.Detail)
	}
	for _, n := range requestOK[wire.HSMKeys](owner, http.MethodGet, "/api/v1/cluster/hsm-keys", nil).Nodes {
		if len(n.Orphans) != 0 || n.Problem == "" && (len(n.Unusable) == 1) != (n.Name == "node-4") {
			t.Errorf("report: %+v", n)
		}
	}
}

package systemtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

const masterKeysPath = "/api/v1/cluster/master-keys"

// poll waits until done returns true.
func poll(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(3 * time.Minute); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// rotateMasterKey rotates a master key and returns the new generation once it is active.
func rotateMasterKey(t *testing.T, c *caller, req wire.RotateMasterKeyRequest) (newest wire.MasterKey) {
	t.Helper()
	req.Force = true // the tests keep no off-site copy
	requestOK[wire.MasterKeys](c, "POST", masterKeysPath, req)
	poll(t, "the new master key", func() bool {
		list := requestOK[wire.MasterKeys](c, "GET", masterKeysPath, nil).Generations
		newest = list[len(list)-1]
		return newest.Protects
	})
	return newest
}

func TestStandaloneNodeRotatesMasterKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node")
	d := dev(t, dir)
	before := d.as("app.token").encrypt("user-pii", "before")
	owner := d.as("owner.token")
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{RotateKeys: true})
	if m := rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{Tenant: "default"}); m.Generation != 3 {
		t.Errorf("the tenant's master key is %+v", m)
	}
	cluster := requestOK[wire.Cluster](owner, "GET", "/api/v1/cluster", nil)
	if len(cluster.Members) != 1 || cluster.Members[0].Address != "" {
		t.Errorf("members: %+v", cluster.Members)
	}
	owner.requireProblem(409, "conflict", "POST", "/api/v1/cluster/invitations", struct{}{}) // there is still no cluster port
	d.stop()

	d = dev(t, dir)
	d.as("app.token").requireDecrypts("user-pii", before.Ciphertext, "before")
	d.stop()
}

func removeAll(t *testing.T, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

// hsmObjects returns the object files of a development node's SoftHSM.
func hsmObjects(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, "token"), func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".object") {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestLostMasterKeyIsReportedAndAbandoned(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node")
	d := dev(t, dir)
	owner := d.as("owner.token")
	missing := func() bool {
		reasons := requestOK[wire.State](owner, "GET", "/health/state", nil).Reasons
		return slices.ContainsFunc(reasons, func(r wire.Reason) bool { return r.Code == "master-key-missing" })
	}
	before := hsmObjects(t, dir)
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{Tenant: "default", RotateKeys: true})
	poll(t, "the application's key to be rewrapped", func() bool {
		needs := requestOK[wire.MasterKeys](owner, "GET", masterKeysPath, nil).Generations[1].NeededBy
		return slices.ContainsFunc(needs, func(n wire.MasterKeyNeed) bool { return n.What == "sealed-key" })
	})
	for _, file := range hsmObjects(t, dir) {
		if !slices.Contains(before, file) {
			removeAll(t, file)
		}
	}
	poll(t, "the alert", missing)
	d.stop()
	d = dev(t, dir)
	owner = d.as("owner.token")
	if status, _, body := owner.do("GET", "/health/ready", nil); status != 200 {
		t.Errorf("ready: %d %s", status, body)
	}
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{Tenant: "default", RotateKeys: true})
	list := requestOK[wire.MasterKeys](owner, "DELETE", masterKeysPath+"/2", wire.RetireMasterKeyRequest{Abandon: true})
	if !list.Generations[1].Abandoned || missing() {
		t.Errorf("after abandoning: %+v", list)
	}
	d.stop()
}

// A cluster restored onto the original's HSM uses the keys of its backup, and neither adopts nor deletes others.
func TestRestoredClusterSharesAnHSM(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node")
	d := dev(t, dir)
	owner := d.as("owner.token")
	const password = "a long enough password"
	postCreated[wire.User](owner, "/api/v1/users", wire.CreateUserRequest{
		Name: "second", Roles: []string{"owner", "operator"}, Password: password,
	})
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{})
	postCreated[map[string]any](owner, "/api/v1/backups", struct{}{})
	theirs := rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{})
	d.stop()

	for _, name := range []string{"raft", "audit", "audit-statement", "node.json", "force-new.credential"} {
		removeAll(t, filepath.Join(dir, name))
	}
	config := filepath.Join(dir, "config.yaml")
	if out, code := run(t, "restore", "--config", config); code != 0 || !strings.Contains(out, "--delete-inherited") {
		t.Fatalf("restore ended with %d:\n%s", code, out)
	}
	d = start(t, dir, "serve", "--config", config)
	login := map[string]string{"username": "second", "password": password}
	token, _ := requestOK[map[string]any](d.with(""), "POST", "/api/v1/auth/login", login)["token"].(string)
	owner = d.with(token)
	if own := rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{}); own.Generation != 4 || own.KCV == theirs.KCV {
		t.Errorf("the new master key is %+v; the original cluster has %+v", own, theirs)
	}
	poll(t, "the inherited key to be unused", func() bool {
		return len(requestOK[wire.MasterKeys](owner, "GET", masterKeysPath, nil).Generations[1].NeededBy) == 0
	})
	problem := owner.requireProblem(409, "conflict", "DELETE", masterKeysPath+"/2", wire.RetireMasterKeyRequest{LoseBackups: true})
	if !strings.Contains(problem.Detail, "--delete-inherited") {
		t.Errorf("retire: %s", problem.Detail)
	}
	d.stop()
}

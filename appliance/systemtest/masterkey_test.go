package systemtest

import (
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/api/wire"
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
	ask[wire.MasterKeys](c, "POST", masterKeysPath, req)
	poll(t, "the new master key", func() bool {
		list := ask[wire.MasterKeys](c, "GET", masterKeysPath, nil).Generations
		newest = list[len(list)-1]
		return newest.Protects
	})
	return newest
}

func TestStandaloneNodeRotatesMasterKeys(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node")
	d := dev(t, dir)
	before := d.as("app.token").encrypt("user-pii", "before")
	owner := d.as("owner.token")
	rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{RotateKeys: true})
	if m := rotateMasterKey(t, owner, wire.RotateMasterKeyRequest{Tenant: "default"}); m.Generation != 3 {
		t.Errorf("the tenant's master key is %+v", m)
	}
	cluster := ask[wire.Cluster](owner, "GET", "/api/v1/cluster", nil)
	if len(cluster.Members) != 1 || cluster.Members[0].Address != "" {
		t.Errorf("members: %+v", cluster.Members)
	}
	owner.fails(409, "conflict", "POST", "/api/v1/cluster/invitations", struct{}{}) // there is still no cluster port
	d.stop()

	d = dev(t, dir)
	d.as("app.token").opens("user-pii", before.Ciphertext, "before")
	d.stop()
}

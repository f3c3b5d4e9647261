package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestMasterKeyRotatesUnderLoad rotates the master key of a three-node cluster and the key of every context under load,
// and then gives the tenant its own master key. Every request must succeed, possibly after failing over to another
// node. The test logs the number of retries.
func TestMasterKeyRotatesUnderLoad(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	c := prepareCluster(t, 3)
	c.bootstrap(t)
	c.join(t, 1)
	c.join(t, 2)
	if err := c.awaitHealthy(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	r := &rollingChange{T: t, realCluster: c, right: "rotated"}
	var err error
	if r.key, err = c.NewKey(t.Context(), c.nodes[0]); err != nil {
		t.Fatal(err)
	}
	if a := c.Create(t.Context(), c.nodes[0], r.right); a.Outcome != OK {
		t.Fatalf("create the context: got %+v, want OK", a)
	}
	r.requireServing()
	end := r.load("the master key of three nodes replaced")
	defer end()
	for next, tenant := range []string{"", "default"} { // the cluster's master key, then the tenant's
		r.rotateMasterKey(uint32(next+2), tenant)
		r.requireServing()
	}
	end()
	if err := awaitConvergence(t.Context(), c); err != nil {
		t.Error(err)
	}
}

// rotateMasterKey rotates the master key and waits until the previous generation is no longer used for encryption.
func (r *rollingChange) rotateMasterKey(next uint32, tenant string) {
	r.Helper()
	const path = "/api/v1/cluster/master-keys"
	in := wire.RotateMasterKeyRequest{RotateKeys: true, Tenant: tenant, Force: true}
	r.retry("rotate the master key", func() (string, bool) {
		reply := r.send(r.Context(), r.nodes[1], http.MethodPost, path, r.Admin, in)
		if reply.Status != http.StatusOK && !bytes.Contains(reply.Body, []byte("stale-replica")) { // after any other error, the rotation may have started
			r.Fatalf("rotate: %d %s %v", reply.Status, reply.Body, reply.Err)
		}
		return string(reply.Body), reply.Status == http.StatusOK
	})
	ctx, cancel := context.WithTimeout(r.Context(), 10*time.Minute)
	defer cancel()
	for replaced := false; !replaced; {
		if sleep(ctx, 100*time.Millisecond) != nil {
			r.Fatalf("the master key of generation %d is not in use after ten minutes", next)
		}
		var keys wire.MasterKeys
		reply := r.send(ctx, r.nodes[0], http.MethodGet, path, r.Admin, nil)
		if reply.Status != http.StatusOK || json.Unmarshal(reply.Body, &keys) != nil || len(keys.Generations) < int(next) {
			continue
		}
		newest := &keys.Generations[next-1]
		replaced = newest.Protects && newest.Tenant == tenant
		for _, n := range keys.Generations[next-2].NeededBy {
			replaced = replaced && n.State != "active" && n.What != "sealed-key"
		}
	}
}

package systemtest

import (
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/dev/testenv"
)

// TestThreeNodeCluster runs three daemons on loopback, each with its own HSM, without privileges. A key rotation through
// any node takes effect on all, and each decrypts what the others encrypted. Cluster settings and a rolling restart follow.
func TestThreeNodeCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "node-1")
	first := start(t, dir, memberArgs(t, dir)...)
	ownerToken, appToken := first.file("owner.token"), first.file("app.token")
	owner := first.retrying(ownerToken)
	nodes := []*daemon{first, joinNode(t, owner, "node-2"), joinNode(t, owner, "node-3")}
	waitFor(t, "three healthy voters", func() bool {
		c := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil)
		return c.Voters == len(nodes) && c.Healthy == len(nodes)
	})

	for _, writer := range nodes {
		const rotatePath = "/api/v1/contexts/user-pii/rotate"
		rotated := requestOK[wire.RotateResponse](writer.retrying(ownerToken), http.MethodPost, rotatePath, nil)
		encrypted := writer.retrying(appToken).encrypt("user-pii", "hello")
		if encrypted.KeyID != rotated.KeyID {
			t.Errorf("%s encrypts with %s after the rotation to %s", writer.url, encrypted.KeyID, rotated.KeyID)
		}
		for _, reader := range nodes {
			reader.retrying(appToken).requireDecrypts("user-pii", encrypted.Ciphertext, "hello")
		}
	}
	shareSettings(t, owner, nodes)
	restartUnderLoad(t, owner, nodes)
	for _, n := range nodes {
		n.stop()
	}
}

// awaitApplied waits until the nodes have applied every acknowledged write, by reading records on each. Call it before
// an operation that would also succeed on the previous state, such as signing on one node after a rotation on another.
// Do not call it after a revocation or before a decryption: there the product must wait, and tests check that it does.
func awaitApplied(token string, nodes ...*daemon) {
	for _, n := range nodes {
		n.t.Helper()
		requestOK[wire.ContextsResponse](n.retrying(token), http.MethodGet, "/api/v1/contexts", nil)
	}
}

// memberArgs returns the arguments for a cluster member that is named after its directory.
func memberArgs(t *testing.T, dir string) []string {
	t.Helper()
	return []string{
		"dev", "--dir", dir, "--name", filepath.Base(dir),
		"--listen", programs.FreeAddress(t), "--cluster", programs.FreeAddress(t),
	}
}

// joinNode starts a node with an invitation, approves its fingerprint, and waits until it is ready.
func joinNode(t *testing.T, owner *caller, name string, flags ...string) *daemon {
	t.Helper()
	invited := postCreated[wire.InvitedMember](owner, "/api/v1/cluster/invitations", wire.InviteMemberRequest{})
	dir := filepath.Join(t.TempDir(), name)
	d, _ := launch(t, slices.Concat(memberArgs(t, dir), flags, []string{"--join", invited.Code})...)
	d.dir = dir
	request, fingerprint := d.awaitLine("join "), d.awaitLine("fingerprint ")
	approval := wire.ApproveJoinRequest{Fingerprint: fingerprint}
	requestOK[wire.Join](owner, http.MethodPost, "/api/v1/cluster/joins/"+request+"/approve", approval)
	d.url = d.awaitLine("ready ")
	return d
}

// retrying returns a caller that retries a request while the node responds with 503, as the SDKs do. On a busy host a
// cluster can lose its leader at any moment.
func (d *daemon) retrying(token string) *caller {
	c := d.with(token)
	c.http.Transport = retryTransport{d.t, c.http.Transport}
	return c
}

type retryTransport struct {
	t    testing.TB
	next http.RoundTripper
}

func (rt retryTransport) RoundTrip(r *http.Request) (response *http.Response, err error) {
	deadline := time.Now().Add(time.Minute) // outlasts several elections
	waitFor(rt.t, "a response other than 503", func() bool {
		attempt := r.Clone(r.Context())
		if attempt.Body, err = r.GetBody(); err == nil {
			response, err = rt.next.RoundTrip(attempt)
		}
		if err != nil || response.StatusCode != http.StatusServiceUnavailable || time.Now().After(deadline) {
			return true
		}
		response.Body.Close()
		return false
	})
	return response, err
}

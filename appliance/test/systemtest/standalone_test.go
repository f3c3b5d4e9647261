//go:build !race

package systemtest

import (
	"net/http"
	"path/filepath"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

func TestStandaloneNodeIsAClusterOfOne(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")

	c := requestOK[wire.Cluster](d.as("owner.token"), http.MethodGet, "/api/v1/cluster", nil)
	if len(c.Members) != 1 || c.Members[0].ID != c.Node {
		t.Fatalf("got the members %+v, want only %s", c.Members, c.Node)
	}

	b := browse(t, d, d.file("owner.token"))
	for path, want := range map[string]string{
		"/console/":                   "Responding on 1 of 1 node",
		"/console/certificates":       "API certificate",
		"/console/nodes/" + c.Node:    "Sessions in use",
		"/console/procedures/restart": "Leader",
	} {
		b.expectOnPage(path, want, true)
	}

	owner := d.as("owner.token")
	plan := requestOK[wire.ActPlan](owner, http.MethodPost, "/api/v1/plan", wire.ActRequest{Act: "node.seal"})
	sealed := requestOK[wire.SealResponse](owner, http.MethodPost, "/api/v1/cluster/seal", wire.SealRequest{})
	for report, got := range map[string]string{
		"health report": c.Health.Nodes[0].Name,
		"plan":          plan.Name,
		"seal result":   sealed.Nodes[0].Name,
	} {
		if want := c.Members[0].Name; got != want {
			t.Errorf("the %s names the node %q, want %q", report, got, want)
		}
	}
}

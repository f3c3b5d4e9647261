package peers

import (
	"bytes"
	"crypto/sha256"
	"log/slog"
	"os"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/cluster"
)

// previousNode is node_a of a cluster with the members node_b and node_c, and the removed member node_gone. It has
// started without a quorum, so it has no replicated state.
type previousNode struct {
	*Service
	halts int
}

func startPreviousNode(t *testing.T, dir datadir.Dir) *previousNode {
	t.Helper()
	n := &previousNode{}
	n.Service = New(Config{
		NodeID: "node_a", Dir: dir, Cluster: func() *cluster.Node { return nil }, Log: slog.New(slog.DiscardHandler),
		Halt: func(string, Member) { n.halts++ },
	})
	gone := memberAt("node_gone", "gone:8444", 4)
	gone.Removed = true
	n.members.Learn([]Member{
		memberAt("node_a", "a:8444", 1), memberAt("node_b", "b:8444", 2), memberAt("node_c", "c:8444", 3), gone,
	})
	if err := n.LoadSupersession(); err != nil {
		t.Fatal(err)
	}
	return n
}

// newCredential returns a data directory that knows the hash of a new force-new credential, and the credential's proof.
func newCredential(t *testing.T) (datadir.Dir, []byte) {
	t.Helper()
	dir := datadir.Dir(t.TempDir())
	hash, err := dir.NewForceNewCredential()
	if err != nil {
		t.Fatal(err)
	}
	if err := dir.WriteCredentialHash(hash); err != nil {
		t.Fatal(err)
	}
	credential, err := os.ReadFile(dir.Path(datadir.ForceNewFile))
	if err != nil {
		t.Fatal(err)
	}
	proof, err := proveCredential(bytes.TrimSpace(credential))
	if err != nil {
		t.Fatal(err)
	}
	return dir, proof
}

func TestInvalidPromotionStopsNothing(t *testing.T) {
	dir, proof := newCredential(t)
	_, foreign := newCredential(t)
	n := startPreviousNode(t, dir)
	for name, p := range map[string]datadir.Promotion{
		"no proof":                     {ID: "1", Node: "node_b"},
		"the hash that members know":   {ID: "1", Node: "node_b", Proof: dir.CredentialHash()},
		"another cluster's credential": {ID: "1", Node: "node_b", Proof: foreign},
		"a longer proof":               {ID: "1", Node: "node_b", Proof: append(bytes.Clone(proof), 0)},
		"a removed node":               {ID: "1", Node: "node_gone", Proof: proof},
		"an unknown node":              {ID: "1", Node: "node_x", Proof: proof},
		"this node's own promotion":    {ID: "1", Node: "node_a", Proof: proof},
		"no ID":                        {Node: "node_b", Proof: proof},
		"a long ID":                    {ID: strings.Repeat("1", maxPromotionID+1), Node: "node_b", Proof: proof},
	} {
		if _, err := n.handleSuperseded(t.Context(), "node_c", p); err == nil || n.Superseded() || n.halts != 0 {
			t.Fatalf("%s: %v, %d halts", name, err, n.halts)
		}
	}
	valid := datadir.Promotion{ID: "1", Node: "node_b", Proof: proof}
	if _, err := n.handleSuperseded(t.Context(), "node_gone", valid); err == nil || n.Superseded() {
		t.Fatal("a removed node stopped this node")
	}
	if verifyCredentialProof(make([]byte, sha256.Size), nil) {
		t.Error("a cluster without a credential accepts a proof")
	}
}

func TestPromotionStopsANodeUntilOverridden(t *testing.T) {
	dir, proof := newCredential(t)
	present := func(n *previousNode, id string, wantHalts int) {
		t.Helper()
		_, err := n.handleSuperseded(t.Context(), "node_c", datadir.Promotion{ID: id, Node: "node_b", Proof: proof})
		if err != nil || n.halts != wantHalts || n.Superseded() != (wantHalts > 0) {
			t.Fatalf("promotion %s: %v, %d halts, want %d", id, err, n.halts, wantHalts)
		}
	}
	n := startPreviousNode(t, dir)
	present(n, "first", 1)
	present(n, "first", 1)
	if startPreviousNode(t, dir).SupersededFinding() == nil {
		t.Fatal("a restart ended the stop")
	}

	if err := dir.WriteSupersession(&datadir.Supersession{Overridden: []string{"first"}}); err != nil {
		t.Fatal(err)
	}
	n = startPreviousNode(t, dir)
	present(n, "first", 0)
	present(n, "second", 1)

	if err := os.Truncate(dir.Path("superseded.json"), 0); err != nil {
		t.Fatal(err)
	}
	if !startPreviousNode(t, dir).Superseded() {
		t.Error("a damaged file ended the stop")
	}
}

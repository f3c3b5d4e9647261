package checkpoint_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"testing"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/treetest"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
)

// TestHSMKeySigns uses the node's key in a SoftHSM2 token.
func TestHSMKeySigns(t *testing.T) {
	config := hsmtest.InProcess(t, hsmtest.SoftHSM(t))
	hsmKey, err := hsm.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hsmKey.Close(context.Background()) })
	if err := hsmKey.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, memory, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s, err := checkpoint.NewSigner(checkpoint.Origin("bank", "node-1"), memory, hsmKey.NodeSigner())
	if err != nil {
		t.Fatal(err)
	}
	var tree treetest.Tree
	signed, err := s.Sign(t.Context(), tree.Grow(3))
	if err != nil {
		t.Fatal(err)
	}
	inToken, err := checkpoint.NewVerifier(s.Keys()[1])
	if err != nil {
		t.Fatal(err)
	}
	if c, err := checkpoint.Open(signed, inToken); err != nil || c.Tree != tree.Head() {
		t.Errorf("got %+v, %v, want a checkpoint of the tree head", c, err)
	}
}

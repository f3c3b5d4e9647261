package testbed

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// signedLogs is a stub that echoes its input. The real implementation is in package notary.
type signedLogs struct{}

func (signedLogs) Prove(_ context.Context, of audit.Receipt) ([]byte, error) {
	return []byte(of.String()), nil
}

func (signedLogs) File(_ context.Context, node, path string) ([]byte, error) {
	return []byte(node + " " + path), nil
}

// NodeKey returns a deterministic stand-in for a node's HSM key.
func NodeKey(id string) *ecdsa.PrivateKey {
	seed := sha256.Sum256([]byte(id))
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), seed[:])
	if err != nil {
		panic(err)
	}
	return key
}

// RegisterAuditLog registers a node's audit log with the cluster, as the notary does, and returns it.
func (w *Fixture) RegisterAuditLog(node, origin string, at int64) entity.AuditLog {
	w.T.Helper()
	l := entity.AuditLog{Node: node, Origin: checkpoint.Origin(w.Store.View().Cluster().ID, node) + origin, Size: 1, Root: [32]byte{1}, At: at}
	_, memory, err := ed25519.GenerateKey(nil)
	w.Check(err)
	signer, err := checkpoint.NewSigner(l.Origin, memory, NodeKey(node))
	w.Check(err)
	l.Checkpoint, err = signer.Sign(w.T.Context(), tlog.Tree{N: l.Size, Hash: l.Root})
	w.Check(err)
	_, memory, err = ed25519.GenerateKey(nil)
	w.Check(err)
	witness, err := checkpoint.NewCosigner(checkpoint.Origin("bank", node)+"/witness", memory)
	w.Check(err)
	l.Keys, l.Witness = signer.Keys(), witness.Key()
	_, err = w.Store.Propose(w.T.Context(), command.RecordCheckpoint{Log: l})
	w.Check(err)
	return l
}

func (w *Fixture) Check(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// WantCopy checks that a tenant's log has one successful record of an action by a user of another tenant.
func (w *Fixture) WantCopy(tenant, action string) {
	w.T.Helper()
	found, err := w.Audit.Search(w.T.Context(), audit.Query{Tenant: tenant, Action: action, Result: "success", Limit: 10})
	if err != nil || len(found.Records) != 1 || found.Records[0].Kind != audit.ExternalUserKind {
		w.T.Errorf("records of %s: %+v, %v", action, found.Records, err)
	}
}

package statetest

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// NewCheckpoint returns a deterministic checkpoint of node-1's audit log, covering the given number of records.
func NewCheckpoint(size int64) command.RecordCheckpoint {
	return SignedCheckpoint(checkpoint.Origin("cls_0123456789abcdef", "node-1"), 1, size, sha256.Sum256(fmt.Append(nil, size)))
}

var signedCheckpoints sync.Map

// SignedCheckpoint returns an audit log checkpoint of node-1. The "key" argument seeds the test keys that sign it.
func SignedCheckpoint(origin string, key byte, size int64, root [32]byte) command.RecordCheckpoint {
	name := fmt.Sprint(origin, key, size, root)
	if c, ok := signedCheckpoints.Load(name); ok {
		return c.(command.RecordCheckpoint)
	}
	token, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), Fill(32, key))
	if err != nil {
		panic(err)
	}
	signer, err := checkpoint.NewSigner(origin, ed25519.NewKeyFromSeed(Fill(32, key)), token)
	if err != nil {
		panic(err)
	}
	text, err := signer.Sign(context.Background(), tlog.Tree{N: size, Hash: root})
	if err != nil {
		panic(err)
	}
	cosigner, err := checkpoint.NewCosigner(origin+"/witness", ed25519.NewKeyFromSeed(Fill(32, key+100)))
	if err != nil {
		panic(err)
	}
	c, _ := signedCheckpoints.LoadOrStore(name, command.RecordCheckpoint{Log: entity.AuditLog{
		Node: "node-1", Origin: origin, Keys: signer.Keys(), Witness: cosigner.Key(), Size: size, Root: root, Checkpoint: text, At: 1,
	}})
	return c.(command.RecordCheckpoint)
}

package engine

import (
	"context"
	"strings"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
)

// turnWait is how long a call waits for its turn.
const turnWait = 10 * time.Second

// takeTurn waits for the turn of the caller that ctx names (quota.WithCaller), and returns what ends it. A caller that hung up has
// none.
func takeTurn(ctx context.Context, q *quota.Queue) (end func(), err error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, "engine.turn", "the request ended before its turn", err)
	}
	wait, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	end, err = q.Wait(wait, quota.CallerOf(ctx), 0)
	if err != nil && wait.Err() != nil {
		return nil, fault.Wrap(fault.Unavailable, "engine.turn", "too many such calls wait; try again later", err)
	}
	return end, err
}

// isSlow reports whether one use of a private key takes a processor for tens of milliseconds or more. Nothing can stop it once
// it has begun.
func isSlow(name algs.Name) bool { return strings.HasPrefix(string(name), "SLH-DSA-") }

// sharedVault limits the concurrent token calls of callers, who take turns. The remaining sessions are for the node itself: TLS
// handshakes and data keys that are not cached.
type sharedVault struct {
	Vault

	turns *quota.Queue
}

// inTurn runs work in the caller's turn.
func inTurn[T any](ctx context.Context, v sharedVault, work func() (T, error)) (out T, err error) {
	end, err := takeTurn(ctx, v.turns)
	if err != nil {
		return out, err
	}
	defer end()
	return work()
}

func (v sharedVault) Random(ctx context.Context, n int) ([]byte, error) {
	return inTurn(ctx, v, func() ([]byte, error) { return v.Vault.Random(ctx, n) })
}

func (v sharedVault) SignDigest(ctx context.Context, name algs.Name, blob, public []byte, hash algs.Name, digest []byte) ([]byte, error) {
	return inTurn(ctx, v, func() ([]byte, error) { return v.Vault.SignDigest(ctx, name, blob, public, hash, digest) })
}

func (v sharedVault) Agree(ctx context.Context, name algs.Name, blob, peer []byte) (secret.Bytes, error) {
	return inTurn(ctx, v, func() (secret.Bytes, error) { return v.Vault.Agree(ctx, name, blob, peer) })
}

func (v sharedVault) DecryptOAEP(ctx context.Context, name algs.Name, blob, ciphertext, label []byte) ([]byte, error) {
	return inTurn(ctx, v, func() ([]byte, error) { return v.Vault.DecryptOAEP(ctx, name, blob, ciphertext, label) })
}

func (v sharedVault) EncryptGCM(ctx context.Context, blob, plaintext, associated []byte) ([]byte, error) {
	return inTurn(ctx, v, func() ([]byte, error) { return v.Vault.EncryptGCM(ctx, blob, plaintext, associated) })
}

func (v sharedVault) DecryptGCM(ctx context.Context, blob, sealed, associated []byte) ([]byte, error) {
	return inTurn(ctx, v, func() ([]byte, error) { return v.Vault.DecryptGCM(ctx, blob, sealed, associated) })
}

func (v sharedVault) MAC(ctx context.Context, name algs.Name, blob, message []byte) ([]byte, error) {
	return inTurn(ctx, v, func() ([]byte, error) { return v.Vault.MAC(ctx, name, blob, message) })
}

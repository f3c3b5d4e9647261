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

// queueTimeout is the maximum time that a call waits in the queue for the HSM or for CPU-intensive work.
const queueTimeout = 10 * time.Second

// acquireSlot waits for a queue slot on behalf of the caller in ctx (see quota.WithCaller) and returns a function that
// releases it. It fails if ctx is already canceled.
func acquireSlot(ctx context.Context, q *quota.Queue) (end func(), err error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, "engine.turn", "the request was canceled or timed out before it could run", err)
	}
	wait, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	end, err = q.Wait(wait, quota.CallerOf(ctx), 0)
	if err != nil && wait.Err() != nil {
		return nil, fault.Wrap(fault.Unavailable, "engine.turn", "too many operations of this type are queued; retry later", err)
	}
	return end, err
}

// isSlowAlgorithm reports whether one private key operation takes tens of milliseconds of CPU time or more. Such
// operations cannot be interrupted.
func isSlowAlgorithm(name algs.Name) bool { return strings.HasPrefix(string(name), "SLH-DSA-") }

// queuedHSM limits the number of concurrent HSM calls on behalf of clients and schedules them fairly. The limit leaves
// some HSM sessions free for the node's TLS handshakes and for deriving uncached data keys.
type queuedHSM struct {
	Vault

	queue *quota.Queue
}

// withSlot acquires a slot in the HSM queue, calls the given function and releases the slot.
func withSlot[T any](ctx context.Context, v queuedHSM, work func() (T, error)) (out T, err error) {
	end, err := acquireSlot(ctx, v.queue)
	if err != nil {
		return out, err
	}
	defer end()
	return work()
}

func (v queuedHSM) Random(ctx context.Context, n int) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.Vault.Random(ctx, n) })
}

func (v queuedHSM) SignDigest(
	ctx context.Context, name algs.Name, blob, public []byte, hash algs.Name, digest []byte,
) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.Vault.SignDigest(ctx, name, blob, public, hash, digest) })
}

func (v queuedHSM) Agree(ctx context.Context, name algs.Name, blob, peer []byte) (secret.Bytes, error) {
	return withSlot(ctx, v, func() (secret.Bytes, error) { return v.Vault.Agree(ctx, name, blob, peer) })
}

func (v queuedHSM) DecryptOAEP(ctx context.Context, name algs.Name, blob, ciphertext, label []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.Vault.DecryptOAEP(ctx, name, blob, ciphertext, label) })
}

func (v queuedHSM) EncryptGCM(ctx context.Context, blob, plaintext, associated []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.Vault.EncryptGCM(ctx, blob, plaintext, associated) })
}

func (v queuedHSM) DecryptGCM(ctx context.Context, blob, sealed, associated []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.Vault.DecryptGCM(ctx, blob, sealed, associated) })
}

func (v queuedHSM) MAC(ctx context.Context, name algs.Name, blob, message []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.Vault.MAC(ctx, name, blob, message) })
}

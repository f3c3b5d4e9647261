package keyring

import (
	"cmp"
	"context"
	"strings"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// IsSlowAlgorithm reports whether one private key operation takes tens of milliseconds of CPU time or more. Such
// operations cannot be interrupted.
func IsSlowAlgorithm(name algs.Name) bool { return strings.HasPrefix(string(name), "SLH-DSA-") }

// IsSlowToGenerate reports whether generating a key of the algorithm takes tens of milliseconds or more.
func IsSlowToGenerate(name algs.Name) bool {
	return IsSlowAlgorithm(name) || strings.HasPrefix(string(name), "RSA")
}

// CostOf returns the cost of generating a key.
func CostOf(name algs.Name, protection keys.Protection) usecase.KeyCost {
	if protection == keys.HSM || IsSlowToGenerate(name) {
		return usecase.ExpensiveKey
	}
	return usecase.CheapKey
}

// awaitGeneration waits for a turn at slow work if the algorithm needs one.
func (s *Service) awaitGeneration(ctx context.Context, name algs.Name) (end func(), err error) {
	if !IsSlowToGenerate(name) {
		return func() {}, nil
	}
	return s.admission.SlowWork(ctx)
}

// queuedHSM limits the number of concurrent HSM calls on behalf of clients and schedules them fairly. The limit leaves
// some HSM sessions free for the node's TLS handshakes and for deriving uncached data keys.
type queuedHSM struct {
	HSM

	queue *quota.Queue
}

// Queue returns an HSM that makes at most c.HSMCalls concurrent calls on behalf of clients.
func Queue(hsm HSM, c Config) HSM {
	return queuedHSM{hsm, quota.NewQueue(quota.HSMWork(), 0, int64(cmp.Or(c.HSMCalls, defaultHSMCalls)))}
}

// withSlot acquires a slot in the HSM queue, calls the given function and releases the slot.
func withSlot[T any](ctx context.Context, v queuedHSM, work func() (T, error)) (out T, err error) {
	end, err := usecase.AwaitTurn(ctx, v.queue)
	if err != nil {
		return out, err
	}
	defer end()
	return work()
}

func (v queuedHSM) Random(ctx context.Context, n int) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.HSM.Random(ctx, n) })
}

func (v queuedHSM) SignDigest(
	ctx context.Context, name algs.Name, blob, public []byte, hash algs.Name, padding signature.Padding, digest []byte,
) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) {
		return v.HSM.SignDigest(ctx, name, blob, public, hash, padding, digest)
	})
}

func (v queuedHSM) SignMessage(
	ctx context.Context, name algs.Name, blob, public, message []byte, o signature.Options,
) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.HSM.SignMessage(ctx, name, blob, public, message, o) })
}

func (v queuedHSM) Decapsulate(ctx context.Context, name algs.Name, blob, ciphertext []byte) (sensitive.Bytes, error) {
	return withSlot(ctx, v, func() (sensitive.Bytes, error) { return v.HSM.Decapsulate(ctx, name, blob, ciphertext) })
}

func (v queuedHSM) Agree(ctx context.Context, name algs.Name, blob, peer []byte) (sensitive.Bytes, error) {
	return withSlot(ctx, v, func() (sensitive.Bytes, error) { return v.HSM.Agree(ctx, name, blob, peer) })
}

func (v queuedHSM) DecryptOAEP(ctx context.Context, name algs.Name, blob, ciphertext, label []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.HSM.DecryptOAEP(ctx, name, blob, ciphertext, label) })
}

func (v queuedHSM) EncryptGCM(ctx context.Context, blob, plaintext, associated []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.HSM.EncryptGCM(ctx, blob, plaintext, associated) })
}

func (v queuedHSM) DecryptGCM(ctx context.Context, blob, sealed, associated []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.HSM.DecryptGCM(ctx, blob, sealed, associated) })
}

func (v queuedHSM) MAC(ctx context.Context, name algs.Name, blob, message []byte) ([]byte, error) {
	return withSlot(ctx, v, func() ([]byte, error) { return v.HSM.MAC(ctx, name, blob, message) })
}

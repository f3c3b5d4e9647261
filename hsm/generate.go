package hsm

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// GenerateKey generates a key in the HSM and returns it as a wrapped blob. For a key pair, it also returns the public
// key as a DER SubjectPublicKeyInfo. It unwraps and tests the blob before returning it.
//
// A secret key is wrapped as raw bytes under cs-wrap-secret-N, and a private key as PKCS#8 under cs-wrap-private-N,
// both with AES-KWP (RFC 5649). N is the tenant's active key generation, or the cluster's if tenant is empty. Any HSM
// with the same wrapping keys can use the blob, but none can export the plaintext key.
//
// An HSM without wrapping keys stores the key as a persistent object instead, and blob is a reference to that resident
// key (see keys.NewResident). If the HSM is full, GenerateKey returns fault.Conflict wrapping ErrFull.
//
// GenerateKey returns fault.AlgorithmDisallowed, with the reason, if the HSM does not support the algorithm.
func (t *Token) GenerateKey(ctx context.Context, tenant string, name algs.Name) (public, blob []byte, err error) {
	return t.GenerateRecordedKey(ctx, tenant, name, nil)
}

// GenerateRecordedKey is like GenerateKey. Before it creates a resident key, it passes the label to record, unless that
// is nil, and marks the key so that DropMarkedKey can delete it after a crash. The caller must call UnmarkKey before it
// commits the key, or when it has given the key up.
func (t *Token) GenerateRecordedKey(ctx context.Context, tenant string, name algs.Name,
	record func(label string) error) (public, blob []byte, err error) {
	const op = "hsm.GenerateKey"
	k, err := kindOf(op, name)
	if err != nil {
		return nil, nil, err
	}
	var pub crypto.PublicKey
	if t.GeneratesResidentKeys() {
		pub, blob, err = t.generateResident(ctx, op, k, record)
	} else {
		pub, blob, err = t.generateKind(ctx, op, tenant, k)
	}
	if err != nil || pub == nil {
		return nil, blob, err
	}
	public, err = k.marshalPublic(pub)
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, op, "", err)
	}
	return public, blob, nil
}

// Lacks returns the algorithms that are offered for HSM-protected keys but that this HSM is known not to support. It
// does not call the HSM.
func (t *Token) Lacks() []algs.Name {
	const op = "hsm.Lacks"
	var list []algs.Name
	for _, k := range keyKindTable {
		err := t.checkSupported(op, k)
		if err == nil && !t.trialPending(k) {
			err = t.checkTrial(context.Background(), op, nil, k)
		}
		if err != nil {
			list = append(list, k.name)
		}
	}
	return list
}

// Supports returns nil if the HSM can generate and use keys of the algorithm, and otherwise the error that GenerateKey
// would return. It calls the HSM only the first time it is asked about an algorithm that needs a trial. If that trial
// takes long, it continues in the background, and Supports returns fault.HSMUnavailable meanwhile.
func (t *Token) Supports(name algs.Name) error {
	const op = "hsm.Supports"
	k, err := kindOf(op, name)
	if err != nil {
		return err
	}
	if err := t.checkSupported(op, k); err != nil {
		return err
	}
	for t.trialPending(k) {
		run := t.startTrial(op, k)
		select {
		case <-run.done:
		case <-time.After(time.Until(run.began.Add(searchWait))):
			return generatingError(op)
		}
		if run.kind == k {
			return run.err
		}
	}
	return t.checkTrial(context.Background(), op, nil, k)
}

// trialRun is a trial that runs in the background.
type trialRun struct {
	kind  *keyKind
	began time.Time
	done  chan struct{}
	err   error // valid once done is closed
}

// startTrial returns the running trial, or else starts that of k.
func (t *Token) startTrial(op string, k *keyKind) *trialRun {
	run := &trialRun{kind: k, began: time.Now(), done: make(chan struct{})}
	for !t.trialRun.CompareAndSwap(nil, run) {
		if running := t.trialRun.Load(); running != nil {
			return running
		}
	}
	go func() {
		defer close(run.done)
		defer t.trialRun.Store(nil)
		ctx := context.Background()
		if run.err = t.lockKeygen(ctx, op); run.err != nil {
			return
		}
		defer t.unlockKeygen()
		run.err = t.doNewKey(ctx, op, k, t.do, func(s *session) error { return t.checkTrial(ctx, op, s, k) })
		if isRefusal(run.err) && fault.Of(run.err) == fault.AlgorithmDisallowed { // or each listing would try again
			t.trials.LoadOrStore(t.trialFor(k).key, trialResult{run.err})
		}
	}()
	return run
}

// generateKind generates a wrapped key.
func (t *Token) generateKind(ctx context.Context, op, tenant string, k *keyKind) (pub crypto.PublicKey, blob []byte, err error) {
	// Key generation is serialized, because some modules lose sessions or fail more severely when keys are generated
	// concurrently.
	if err := t.lockKeygen(ctx, op); err != nil {
		return nil, nil, err
	}
	defer t.unlockKeygen()
	err = t.doNewKey(ctx, op, k, t.do, func(s *session) error {
		if err := t.checkSupported(op, k); err != nil {
			return err
		}
		if err := t.checkTrial(ctx, op, s, k); err != nil {
			return err
		}
		pub, blob, err = t.generateAndWrap(ctx, op, s, tenant, k)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return pub, blob, nil
}

// doNewKey runs f, which creates a key of kind k, with Token.do or Token.doSearch. If a healthy HSM refuses to generate,
// wrap or use the key, the error is permanent. A generic CKR code counts as a refusal only if a second attempt fails too.
func (t *Token) doNewKey(ctx context.Context, op string, k *keyKind,
	do func(context.Context, string, func(*session) error) error, f func(*session) error) error {
	err := do(ctx, op, f)
	if isRefusal(err) && classOf(err) == classUnspecific {
		err = do(ctx, op, f)
	}
	if !isRefusal(err) || t.health.Load().down() || fault.Of(err) == fault.AlgorithmDisallowed {
		return err
	}
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Err != nil {
		err = f.Err // drop the retryable kind
	}
	fix := "choose an algorithm that 'cryptoserved hsm probe' lists, or set protection to \"host\""
	if list := remedies(err); len(list) > 0 {
		fix += "; an operator can try '" + list[0].setting + "' in the HSM profile"
	}
	return fault.Wrap(fault.AlgorithmDisallowed, op,
		"the HSM rejected a new "+string(k.name)+" key ("+failedCall(err)+"); "+fix, explainedError{err})
}

// generateAndWrap generates a key, wraps it and verifies the wrapped copy. It always destroys the generated HSM object
// before returning.
func (t *Token) generateAndWrap(ctx context.Context, op string, s *session, tenant string, k *keyKind) (
	pub crypto.PublicKey, blob []byte, err error) {
	keys, err := t.loadedKeys(op)
	if err != nil {
		return nil, nil, err
	}
	made, public, err := t.generateSessionKey(s, k)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, t.destroy(s, made)) }()
	if k.isKeyPair() {
		defer func() { err = errors.Join(err, t.destroy(s, public)) }()
		if pub, err = t.readPublic(s, k, public); err != nil {
			return nil, nil, err
		}
	}
	if err := checkCanceled(ctx, op); err != nil {
		return nil, nil, err
	}
	if blob, err = t.wrapKey(op, s, keys, tenant, k, made); err != nil {
		return nil, nil, err
	}
	if err := t.verifyWrapped(ctx, op, s, k, pub, blob, made); err != nil {
		return nil, nil, fmt.Errorf("verify wrapped key: %w", err)
	}
	return pub, blob, nil
}

// destroy destroys a session object. If that fails, it replaces the session, which destroys all of the session's
// objects.
func (t *Token) destroy(s *session, h pkcs11.ObjectHandle) error {
	if err := t.module.DestroyObject(s.handle, h); err != nil {
		return t.replaceSession(s)
	}
	return nil
}

// verifyWrapped checks that blob contains the same key as the HSM object that was wrapped. It does so by unwrapping
// blob and performing one operation with the result.
func (t *Token) verifyWrapped(ctx context.Context, op string, s *session, k *keyKind, pub crypto.PublicKey, blob []byte,
	made pkcs11.ObjectHandle) error {
	return t.withWrapped(ctx, op, s, k, blob, func(held *cachedKey) error {
		requested := t.module.template(0, 0, k.unwrapTemplate())
		if err := t.module.checkProtection(s.handle, callUnwrap, held.handle, requested); err != nil {
			return err
		}
		return t.testCopy(s, k, pub, made, held.handle)
	})
}

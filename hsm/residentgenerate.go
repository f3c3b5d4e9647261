package hsm

import (
	"context"
	"crypto"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// ErrFull means that the HSM has no room for another key. It is the fault.Cause of a fault.Conflict error, and does not
// mark the HSM down.
var ErrFull error = fault.Cause("hsm-full")

// GeneratesResidentKeys reports whether GenerateKey stores keys in the HSM instead of wrapping them.
func (t *Token) GeneratesResidentKeys() bool { return !t.module.profile.Wraps() }

// generateResident generates a persistent key and returns its reference. It then finds and tests the key as later
// operations will. On failure, it deletes the key.
func (t *Token) generateResident(ctx context.Context, op string, k *keyKind, record func(label string) error) (
	crypto.PublicKey, []byte, error) {
	if err := t.checkSupported(op, k); err != nil {
		return nil, nil, err
	}
	if err := t.awaitTurn(ctx, op); err != nil {
		return nil, nil, err
	}
	defer t.endTurn()
	blob := keys.NewResident()
	label := keys.ResidentLabel(blob)
	var pub crypto.PublicKey
	var check []byte
	started := false
	err := t.doNewKey(ctx, op, k, t.doSearch, func(s *session) error {
		if err := t.checkTrial(ctx, op, s, k); err != nil {
			return fullError(op, err)
		}
		if started { // the first attempt failed, possibly after it created the key
			if err := t.deleteLabel(s, label); err != nil {
				return err
			}
		} else if record != nil {
			if err := record(label); err != nil {
				return err
			}
		}
		started = true
		generate := func() error {
			made, err := t.generate(s, t.residentSpec(k, label))
			if err == nil {
				pub, check, err = t.testGenerated(s, k, made)
			}
			return fullError(op, err)
		}
		if record == nil {
			return generate()
		}
		return t.generateMarked(s, label, generate)
	})
	blob = append(blob, check...)
	if err == nil {
		err = checkCanceled(ctx, op)
	}
	if err == nil {
		err = t.persistResident(ctx, op)
	}
	if err == nil {
		err = t.checkKey(ctx, op, k, blob, pub)
	}
	if err != nil {
		if started {
			t.deleteUnused(context.WithoutCancel(ctx), op, label)
		}
		return nil, nil, err
	}
	return pub, blob, nil
}

// testGenerated tests a key from Token.generate, and returns its public key, if any, and its check value.
func (t *Token) testGenerated(s *session, k *keyKind, made []pkcs11.ObjectHandle) (
	pub crypto.PublicKey, check []byte, err error) {
	private := made[len(made)-1]
	if k.isKeyPair() {
		if pub, err = t.readPublic(s, k, made[0]); err != nil {
			return nil, nil, err
		}
	}
	if err := t.testKey(s, k, pub, private); err != nil {
		return nil, nil, err
	}
	check, err = t.checkValue(s, k, private)
	return pub, check, err
}

// persistResident makes a file-backed token sync its files and reread them. If its disk is full, SoftHSM2 reports
// success and keeps a new key only in memory.
func (t *Token) persistResident(ctx context.Context, op string) error {
	if t.cfg.AfterLogin == nil {
		return nil
	}
	return t.doExclusive(ctx, op, t.tryReopen)
}

// deleteUnused deletes the objects of a failed generation. The label is random and was never returned to a caller, so
// every object with that label belongs to the failed generation.
func (t *Token) deleteUnused(ctx context.Context, op, label string) {
	t.ring.forget(residentID(label))
	err := t.doSearch(ctx, op, func(s *session) error { return t.deleteLabel(s, label) })
	if err == nil {
		err = t.syncFiles(op)
	}
	if err != nil {
		t.cfg.Log.Warn("a failed key generation may have left an unused key in the HSM",
			"token", t.cfg.TokenLabel, "label", label, "cause", err.Error())
	}
}

// fullError returns ErrFull in place of the code with which the HSM has no room for a resident key.
func fullError(op string, err error) error {
	code, row, _ := lookUpCKR(err)
	if code != pkcs11.CKR_DEVICE_MEMORY && code != tokenResourceExceeded {
		return err
	}
	return fault.Wrap(fault.Conflict, op, "the HSM is full ("+row.name+"); destroy unused key versions, "+
		"delete orphaned keys, or set protection to \"host\"", ErrFull)
}

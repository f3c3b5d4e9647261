package hsm

import (
	"context"
	"errors"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// trialResult is the cached result of testing an algorithm family with a temporary key.
type trialResult struct{ err error }

// trial is a test for a feature that the mechanism list does not show.
type trial struct {
	key     algs.Name // algorithm of the temporary key
	feature string
}

// trialFor returns the trial that k requires, or nil. SoftHSM2 lists CKM_RSA_PKCS_OAEP but supports only SHA-1 without
// labels. NSS lists CKM_ECDH1_DERIVE in FIPS mode but does not release the shared secret. No list shows which
// parameter sets a module has, or that SoftHSM2 cannot wrap Ed25519 keys.
func (t *Token) trialFor(k *keyKind) *trial {
	switch {
	case k.oaep == oaepSHA256:
		return &trial{algs.RSAOAEP2048, "RSA-OAEP with SHA-256 and labels"}
	case k.mechanism == pkcs11.CKM_ECDH1_DERIVE && t.GeneratesResidentKeys():
		return &trial{algs.ECDHP256, "ECDH with a readable shared secret"}
	case k.mechanism == pkcs11.CKM_AES_GCM && t.GeneratesResidentKeys():
		return &trial{k.name, "AES-GCM with a 12-byte nonce"} // a Luna in FIPS mode appends a longer one
	case k.hasRawPublicKey() && t.GeneratesResidentKeys():
		return &trial{k.name, "the ability to generate and use them"}
	case k.hasRawPublicKey():
		return &trial{k.name, "the ability to generate, wrap and use them"}
	default:
		return nil
	}
}

// trialPending reports whether checkTrial would call the HSM.
func (t *Token) trialPending(k *keyKind) bool {
	test := t.trialFor(k)
	if test == nil {
		return false
	}
	_, done := t.trials.Load(test.key)
	return !done
}

// checkTrial fails if k requires a trial and the HSM does not pass it. The trial runs once. While it is pending, the
// caller must hold a session and the key generation lock.
func (t *Token) checkTrial(ctx context.Context, op string, s *session, k *keyKind) error {
	test := t.trialFor(k)
	if test == nil {
		return nil
	}
	if t.trialPending(k) {
		var err error
		if key := keyKindsByName[test.key]; t.GeneratesResidentKeys() {
			err = t.tryResident(s, key)
		} else {
			_, _, err = t.generateAndWrap(ctx, op, s, "", key)
		}
		if k.hasRawPublicKey() && errors.Is(err, errBadSignature) && t.checkHealth(s) == nil {
			return test.failure(op, k, err) // not cached, in case the cause was temporary
		}
		if class := classOf(err); class != classNone && class != classRequest ||
			errors.Is(err, fault.HSMUnavailable) || errors.Is(err, fault.Unavailable) {
			return err
		}
		t.trials.Store(test.key, trialResult{err})
	}
	result, _ := t.trials.Load(test.key)
	if err := result.(trialResult).err; err != nil {
		return test.failure(op, k, err)
	}
	return nil
}

// failure returns the error for a key of kind k after the trial failed with cause.
func (test *trial) failure(op string, k *keyKind, cause error) error {
	lacks := test.feature
	if call := failedCall(cause); call != "" {
		lacks += " (" + call + ")"
	}
	return fault.Wrap(fault.AlgorithmDisallowed, op, "the HSM does not support "+string(k.name)+
		" keys because it lacks "+lacks+"; choose another algorithm, or set protection to \"host\"", explainedError{cause})
}

// tryResident generates a test key with the attributes of a resident key, uses it and deletes it.
func (t *Token) tryResident(s *session, k *keyKind) (err error) {
	made, err := t.generateTestKey(s, t.residentSpec(k, labelProbe))
	if err != nil {
		return err
	}
	defer func() {
		for _, h := range made {
			err = errors.Join(err, t.module.DestroyObject(s.handle, h))
		}
	}()
	_, check, err := t.testGenerated(s, k, made)
	if err != nil {
		return err
	}
	return t.compareCheckValue(s, k, made[len(made)-1], check)
}

// generateTestKey generates the key that sp describes under the label labelProbe, as a session object if the HSM has
// those.
func (t *Token) generateTestKey(s *session, sp *keySpec) ([]pkcs11.ObjectHandle, error) {
	test := *sp
	test.label = labelProbe
	if p := t.module.profile; p.SessionKeys == nil || *p.SessionKeys {
		test.private = sessionObject(sp.private)
		if sp.public != nil {
			test.public = new(sessionObject(*sp.public))
		}
	}
	return t.generate(s, &test)
}

package hsm

import (
	"context"
	"crypto"
	"errors"
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm/internal/p11"
)

// ErrFull means that the HSM has no room for another key. It is the fault.Cause of a fault.Conflict error, and does not
// mark the HSM down.
var ErrFull error = fault.Cause("hsm-full")

// GeneratesResidentKeys reports whether GenerateKey stores keys in the HSM instead of wrapping them.
func (t *Token) GeneratesResidentKeys() bool { return !t.module.profile.Wraps() }

// residentObject describes the secret or private key object of a resident key. The description is valid for
// C_UnwrapKey: it has no CKA_VALUE_LEN, and CKA_MODIFIABLE comes last (see legacyObject).
func (t *Token) residentObject(k *keyKind) object {
	all := secretUsages
	if k.isKeyPair() {
		all = privateUsages
	}
	return object{class: k.class, attributes: slices.Concat(usages(all, k.usages...), []attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, k.keyType},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, t.module.profile.Exportable},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(k.mechanism)},
		{"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
		{"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, false},
	})}
}

// residentSpec describes how to generate a resident key of kind k. A key pair keeps its public key object, which vendor
// utilities expect.
func (t *Token) residentSpec(k *keyKind, label string) *keySpec {
	sp := &keySpec{label: label, mechanism: k.generate, private: t.residentObject(k)}
	switch {
	case k.curve != nil:
		sp.public = publicKey(k.keyType, []attribute{{"CKA_EC_PARAMS", pkcs11.CKA_EC_PARAMS, k.curve.oid}}, k.public)
	case k.isKeyPair():
		sp.public = publicKey(k.keyType, []attribute{
			{"CKA_MODULUS_BITS", pkcs11.CKA_MODULUS_BITS, k.bits},
			{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(rsaExponent).Bytes()},
		}, k.public)
	default:
		sp.private.attributes = append(sp.private.attributes,
			attribute{"CKA_VALUE_LEN", pkcs11.CKA_VALUE_LEN, k.bits / 8})
	}
	return sp
}

// generateResident generates a persistent key and returns its reference. It then finds and tests the key as later
// operations will. On failure, it deletes the key.
func (t *Token) generateResident(ctx context.Context, op string, k *keyKind) (crypto.PublicKey, []byte, error) {
	if err := t.checkSupported(op, k); err != nil {
		return nil, nil, err
	}
	blob := keys.NewResident()
	label := keys.ResidentLabel(blob)
	var pub crypto.PublicKey
	var check []byte
	started := false
	err := t.doSearch(ctx, op, func(s *session) error {
		if err := t.checkTrial(ctx, op, s, k); err != nil {
			return generationError(op, k, err)
		}
		if started { // the first attempt lost its session, possibly after it created the key
			if err := t.deleteLabel(s, label); err != nil {
				return err
			}
		}
		started = true
		made, err := t.generate(s, t.residentSpec(k, label))
		if err == nil {
			pub, check, err = t.testGenerated(s, k, made)
		}
		return generationError(op, k, err)
	})
	blob = append(blob, check...)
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
		t.cfg.Log.Warn("a failed key generation may have left an orphaned key in the HSM",
			"token", t.cfg.TokenLabel, "label", label, "cause", err.Error())
	}
}

// generationError explains why the HSM did not generate or use a new resident key.
func generationError(op string, k *keyKind, err error) error {
	code, row, _ := lookUpCKR(err)
	switch {
	case code == pkcs11.CKR_DEVICE_MEMORY:
		return fault.Wrap(fault.Conflict, op, "the HSM is full (CKR_DEVICE_MEMORY); destroy unused key versions, "+
			"delete orphaned keys, or set protection to \"host\"", ErrFull)
	case row.class == classRequest && row.kind != fault.HSMUnavailable:
		return fault.Wrap(fault.AlgorithmDisallowed, op, "the HSM rejected a new "+string(k.name)+" key ("+row.name+
			"); choose an algorithm that 'cryptoserved hsm probe' lists, or set protection to \"host\"", err)
	default:
		return err
	}
}

// tryResident generates a test key with the attributes of a resident key, uses it and deletes it. The key is a session
// object unless persistent is true or the HSM has no session objects.
func (t *Token) tryResident(s *session, k *keyKind, persistent bool) (err error) {
	x := prober{t: t, s: s, profile: t.module.profile, permanent: persistent}
	made, err := x.generate(t.residentSpec(k, labelProbe))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, x.destroy(made)) }()
	_, check, err := t.testGenerated(s, k, made)
	if err != nil {
		return err
	}
	return t.compareCheckValue(s, k, made[len(made)-1], check)
}

package hsm

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// Transfer carries the master key and the two wrapping keys from one HSM to another. Each key is wrapped with RSA-OAEP
// (RFC 8017 section 7.1) under the receiving HSM's cs-join public key, giving 512 bytes. No OAEP label is used because
// SoftHSM2 ignores labels; the key check values identify each key instead.
type Transfer struct {
	OAEPHash                        algs.Name // also used for MGF1
	Master, WrapPrivate, WrapSecret []byte
	KeyCheckValues                  KCVs
}

// joinPublicKeyObject describes the HSM object that holds a joining node's public key. The object must be modifiable so
// that the security officer can mark it as trusted. Because it is modifiable, its attributes are checked again before
// use.
func joinPublicKeyObject(pub *rsa.PublicKey) object {
	return object{class: pkcs11.CKO_PUBLIC_KEY, attributes: slices.Concat([]attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, uint(pkcs11.CKK_RSA)},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, false},
		{"CKA_MODIFIABLE", pkcs11.CKA_MODIFIABLE, true},
		{"CKA_COPYABLE", pkcs11.CKA_COPYABLE, false},
		{"CKA_MODULUS", pkcs11.CKA_MODULUS, pub.N.Bytes()},
		{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(int64(pub.E)).Bytes()},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(pkcs11.CKM_RSA_PKCS_OAEP)},
	}, usages(publicUsages, pkcs11.CKA_WRAP))}
}

// trustedAttribute returns CKA_TRUSTED, which allows a key to wrap the cluster keys.
func trustedAttribute(is bool) attribute { return attribute{"CKA_TRUSTED", pkcs11.CKA_TRUSTED, is} }

// parseJoinKey parses another HSM's RSA-4096 join key. It rejects other sizes, exponents that FIPS 186-5 section 5.1
// forbids, and non-DER encodings, which would give one key several fingerprints.
func parseJoinKey(op string, public []byte) (*rsa.PublicKey, error) {
	wrong := func(why string) error {
		return fieldError(op, "join_key", "the join key is not a valid RSA-4096 public key: "+why)
	}
	key, err := x509.ParsePKIXPublicKey(public)
	if err != nil {
		return nil, wrong("invalid SubjectPublicKeyInfo")
	}
	pub, ok := key.(*rsa.PublicKey)
	switch {
	case !ok:
		return nil, wrong("wrong algorithm")
	case pub.N.BitLen() != joinKeyBits || pub.N.Bit(0) == 0:
		return nil, wrong("the modulus must be an odd 4096-bit number")
	case pub.E < rsaExponent || pub.E > 1<<31-1 || pub.E%2 == 0:
		return nil, wrong("the public exponent must be an odd number from 65537 to 2^31")
	}
	if again, err := x509.MarshalPKIXPublicKey(pub); err != nil || !bytes.Equal(again, public) {
		return nil, wrong("the encoding must be DER")
	}
	return pub, nil
}

// deleteTimeout is the time limit for deleting the joining node's public key from the HSM after a transfer. The
// deletion runs even if the caller's context is canceled.
const deleteTimeout = 30 * time.Second

// TransferKeys wraps the master key and the wrapping keys for a joining node, inside this HSM. The "join" parameter is
// the public key of the joining node's HSM. TransferKeys first deletes any join keys left by a crash. It then imports
// the public key, calls trust() to set CKA_TRUSTED on it, and wraps the cluster keys under it. It always deletes the
// imported key afterward.
//
// Only the security officer can set CKA_TRUSTED, from a separate process; see Trust. The trust callback receives only
// the key's label, so the caller must approve the join before calling TransferKeys. If Config.AfterLogin is set, all
// operations are blocked while the callback runs, and the callback must not use the Token.
//
// oaepHash is the joining node's JoinKeys.OAEPHash. If this HSM does not support that hash, the next weaker one is used
// and recorded in the Transfer.
//
// TransferKeys returns fault.Malformed if the public key or oaepHash is invalid, and fault.Conflict if the HSM does not
// enforce CKA_WRAP_WITH_TRUSTED.
func (t *Token) TransferKeys(ctx context.Context, join []byte, oaepHash algs.Name,
	trust func(ctx context.Context, label string) error) (transfer Transfer, err error) {
	return t.TransferGeneration(ctx, 1, join, oaepHash, trust)
}

// TransferGeneration is like TransferKeys but wraps the master and wrapping keys of the given generation, for a node
// that is already a cluster member.
func (t *Token) TransferGeneration(ctx context.Context, generation uint32, join []byte, oaepHash algs.Name,
	trust func(ctx context.Context, label string) error) (transfer Transfer, err error) {
	const op = "hsm.TransferKeys"
	pub, err := parseJoinKey(op, join)
	if err != nil {
		return Transfer{}, err
	}
	if err := t.checkTransferSupported(op); err != nil {
		return Transfer{}, err
	}
	strongest := slices.IndexFunc(importOAEP, func(o *oaep) bool { return o.name == oaepHash })
	if strongest < 0 {
		return Transfer{}, fieldError(op, "oaep_hash", "the OAEP hash must be SHA-256 or SHA-1")
	}

	// The lock also excludes sweeps, which treat every join key of this node as a leftover.
	if err := t.lockKeygen(ctx, op); err != nil {
		return Transfer{}, err
	}
	defer t.unlockKeygen()

	label := t.newJoinLabel(JoinFingerprint(join))
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
		defer cancel()
		// The security officer's login also rewrites the token's files, so sync them.
		if derr := errors.Join(t.deleteJoinKey(ctx, op, label), t.syncFiles(op)); derr != nil {
			transfer, err = Transfer{}, errors.Join(err, derr)
		}
	}()

	if err := t.importJoinKey(ctx, op, label, pub, importOAEP[strongest:]); err != nil {
		return Transfer{}, err
	}
	if err := t.withOfficerLogin(ctx, op, func() error { return trust(ctx, label) }); err != nil {
		const step = "no keys were transferred because the security officer could not mark the join key as trusted"
		return Transfer{}, operatorError(op, step, err)
	}
	err = t.do(ctx, op, func(s *session) error {
		transfer, err = t.wrapFor(op, s, generation, label, pub, importOAEP[strongest:])
		return err
	})
	return transfer, err
}

// withOfficerLogin calls f, during which another process logs in to the HSM as the security officer. Normally no
// session is held meanwhile, so f may be slow.
//
// If Config.AfterLogin is set, the token is file-backed and the login rewrites its files. All other HSM calls are then
// blocked, because SoftHSM2 would fail some of them with CKR_GENERAL_ERROR and the HSM would be marked down.
func (t *Token) withOfficerLogin(ctx context.Context, op string, f func() error) error {
	if t.cfg.AfterLogin == nil {
		return f()
	}
	return t.exclusively(ctx, op, func([]*session) error { return f() })
}

// deleteJoinKey deletes the join key of a transfer that has ended. If that fails, WatchJoinKeys takes over.
func (t *Token) deleteJoinKey(ctx context.Context, op, label string) error {
	err := t.do(ctx, op, func(s *session) error { return t.deleteLabels(op, s, label) })
	if err == nil {
		return nil
	}
	t.joinKeys.requestSweep()

	return fault.Wrap(fault.Of(err), op, "a trusted join key may remain in the HSM; the node keeps trying to delete "+
		"it. To remove it now, delete the public key "+label+" with the vendor utility", err)
}

// importJoinKey stores a joining node's public key in the HSM. The key is not yet marked as trusted, and importJoinKey
// verifies that the HSM therefore rejects wrapping the master key under it.
func (t *Token) importJoinKey(ctx context.Context, op, label string, pub *rsa.PublicKey, hashes []*oaep) error {
	o := joinPublicKeyObject(pub)
	return t.do(ctx, op, func(s *session) error {
		keys, err := t.loadedKeys(op)
		if err != nil {
			return err
		}
		if err := t.sweepJoinKeys(op, s); err != nil {
			return err
		}
		h, err := t.module.CreateObject(s.handle, o.template(label))
		if err != nil {
			return err
		}
		if err := o.check(t.module, s, h, label); err != nil {
			return err
		}
		for _, hash := range hashes {
			_, err := t.module.WrapKey(s.handle, hash.mechanism(nil), h, keys.master)
			if err == nil {
				return fault.New(fault.Conflict, op, "the HSM wrapped the master key under an untrusted key; this "+
					"PKCS#11 module does not enforce CKA_WRAP_WITH_TRUSTED and cannot transfer keys safely")
			}
			if classOf(err) != classRequest {
				return err
			}
		}
		return nil
	})
}

// wrapFor checks that the joining node's imported public key is unchanged and trusted, and then wraps the master and
// wrapping keys of the given generation under it.
func (t *Token) wrapFor(op string, s *session, generation uint32, label string, pub *rsa.PublicKey, hashes []*oaep) (transfer Transfer, err error) {
	keys, err := t.loadedKeys(op)
	if err != nil {
		return transfer, err
	}
	of, err := t.generation(op, keys, generation)
	if err != nil {
		return transfer, err
	}
	found, err := t.findLabel(s, label)
	if err != nil {
		return transfer, err
	}
	if len(found) != 1 {
		return transfer, fault.New(fault.Conflict, op, fmt.Sprintf("the HSM has %d objects labeled %s, expected 1; retry the transfer",
			len(found), label))
	}
	o := joinPublicKeyObject(pub)
	o.attributes = append(o.attributes, trustedAttribute(true))
	if err := o.check(t.module, s, found[0], label); err != nil {
		return transfer, err
	}
	wrap := func(hash *oaep, key pkcs11.ObjectHandle) []byte {
		if err != nil {
			return nil
		}
		var wrapped []byte
		wrapped, err = t.module.WrapKey(s.handle, hash.mechanism(nil), found[0], key)
		if err == nil && len(wrapped) != joinKeyBits/8 {
			err = fmt.Errorf("the HSM returned a %d-byte wrapped key, expected %d", len(wrapped), joinKeyBits/8)
		}
		return wrapped
	}
	for _, hash := range hashes {
		err = nil
		transfer = Transfer{hash.name, wrap(hash, of.master), wrap(hash, of.wrapPrivate), wrap(hash, of.wrapSecret),
			keys.kcvs(generation)}
		if classOf(err) != classRequest { // classRequest means that the hash is unsupported
			break
		}
	}
	if err != nil {
		return Transfer{}, err
	}
	return transfer, nil
}

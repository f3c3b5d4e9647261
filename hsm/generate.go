package hsm

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/asn1"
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
	const op = "hsm.GenerateKey"
	k, err := kindOf(op, name)
	if err != nil {
		return nil, nil, err
	}
	pub, blob, err := t.generateKind(ctx, op, tenant, k)
	if err != nil || pub == nil {
		return nil, blob, err
	}
	public, err = x509.MarshalPKIXPublicKey(pub)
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
// would return. It calls the HSM only the first time it is asked about an algorithm that needs a trial.
func (t *Token) Supports(name algs.Name) error {
	const op = "hsm.Supports"
	k, err := kindOf(op, name)
	if err != nil {
		return err
	}
	if err := t.checkSupported(op, k); err != nil {
		return err
	}
	ctx := context.Background()
	if !t.trialPending(k) {
		return t.checkTrial(ctx, op, nil, k)
	}
	if err := t.lockKeygen(ctx, op); err != nil {
		return err
	}
	defer t.unlockKeygen()
	return t.do(ctx, op, func(s *session) error { return t.checkTrial(ctx, op, s, k) })
}

func (t *Token) generateKind(ctx context.Context, op, tenant string, k *keyKind) (pub crypto.PublicKey, blob []byte, err error) {
	if t.GeneratesResidentKeys() {
		return t.generateResident(ctx, op, k)
	}
	// Key generation is serialized, because some modules lose sessions or fail more severely when keys are generated
	// concurrently.
	if err := t.lockKeygen(ctx, op); err != nil {
		return nil, nil, err
	}
	defer t.unlockKeygen()
	err = t.do(ctx, op, func(s *session) error {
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

// keygenWait is the timeout for acquiring the key generation lock. Generating an RSA-4096 key pair takes seconds.
const keygenWait = 15 * time.Second

func (t *Token) lockKeygen(ctx context.Context, op string) error {
	timer := time.NewTimer(max(t.cfg.Wait, keygenWait))
	defer timer.Stop()
	select {
	case <-t.keygen:
		return nil
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, op, "the request was canceled while waiting for the HSM", ctx.Err())
	case <-timer.C:
		return fault.New(fault.HSMUnavailable, op, "the HSM is busy generating another key; retry later")
	}
}

func (t *Token) unlockKeygen() { t.keygen <- struct{}{} }

// doSearch is like Token.do, for operations that search for HSM objects. It first waits until no key is being
// generated, because in SoftHSM a search corrupts an object that another session is creating.
func (t *Token) doSearch(ctx context.Context, op string, f func(*session) error) error {
	if err := t.lockKeygen(ctx, op); err != nil {
		return err
	}
	defer t.unlockKeygen()
	return t.do(ctx, op, f)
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
	if blob, err = t.wrapKey(op, s, keys, tenant, k, made); err != nil {
		return nil, nil, err
	}
	if err := t.verifyWrapped(ctx, op, s, k, pub, blob, made); err != nil {
		return nil, nil, fmt.Errorf("verify wrapped key: %w", err)
	}
	return pub, blob, nil
}

// generateSessionKey generates a key or key pair as PKCS#11 session objects. It returns the handle of the secret or
// private key and, for a key pair, the handle of the public key.
func (t *Token) generateSessionKey(s *session, k *keyKind) (made, public pkcs11.ObjectHandle, err error) {
	mechanism := p11.Mechanism{Type: k.generate}
	template := k.extractableTemplate(k.usages, k.mechanism)
	if !k.isKeyPair() {
		made, err = t.module.GenerateKey(s.handle, mechanism,
			append(template, pkcs11.NewAttribute(pkcs11.CKA_VALUE_LEN, k.bits/8)))
		return made, 0, err
	}
	half := append(encodeAttributes(usages(publicUsages, k.public)), pkcs11.NewAttribute(pkcs11.CKA_TOKEN, false))
	if k.curve != nil {
		half = append(half, pkcs11.NewAttribute(pkcs11.CKA_EC_PARAMS, k.curve.oid))
	} else {
		half = append(half, pkcs11.NewAttribute(pkcs11.CKA_MODULUS_BITS, k.bits),
			pkcs11.NewAttribute(pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(rsaExponent).Bytes()))
	}
	public, made, err = t.module.GenerateKeyPair(s.handle, mechanism, half, template)
	return made, public, err
}

// rsaExponent is the public exponent of generated RSA keys. FIPS 186-5 section 5.1 requires an odd exponent above 2^16.
const rsaExponent = 65537

// destroy destroys a session object. If that fails, it replaces the session, which destroys all of the session's
// objects.
func (t *Token) destroy(s *session, h pkcs11.ObjectHandle) error {
	if err := t.module.DestroyObject(s.handle, h); err != nil {
		return t.replaceSession(s)
	}
	return nil
}

// readPublic reads the public key from a public key object.
func (t *Token) readPublic(s *session, k *keyKind, h pkcs11.ObjectHandle) (crypto.PublicKey, error) {
	if k.curve == nil {
		return t.readRSA(s, k, h)
	}
	point, err := readAttribute(t.module, s, h, pkcs11.CKA_EC_POINT)
	if err != nil {
		return nil, err
	}
	return k.curve.parsePoint(point)
}

// parsePoint parses CKA_EC_POINT, an uncompressed point in a DER OCTET STRING (PKCS#11 v2.40 mechanisms, section
// 2.3.3). It also accepts the raw point, which some modules return.
func (c *curve) parsePoint(b []byte) (*ecdsa.PublicKey, error) {
	point := b
	if len(b) != 1+2*c.bytes {
		if rest, err := asn1.Unmarshal(b, &point); err != nil || len(rest) > 0 {
			return nil, fmt.Errorf("CKA_EC_POINT of %d bytes is not a DER OCTET STRING", len(b))
		}
	}
	pub, err := ecdsa.ParseUncompressedPublicKey(c.elliptic, point)
	if err != nil {
		return nil, fmt.Errorf("CKA_EC_POINT of %d bytes: %w", len(b), err)
	}
	return pub, nil
}

// readRSA reads the public key from an RSA public or private key object. It rejects a key of the wrong size.
func (t *Token) readRSA(s *session, k *keyKind, h pkcs11.ObjectHandle) (*rsa.PublicKey, error) {
	return readRSAKey(t.module, s, k.bits, h)
}

func readRSAKey(m p11.Module, s *session, bits int, h pkcs11.ObjectHandle) (*rsa.PublicKey, error) {
	modulus, err := readAttribute(m, s, h, pkcs11.CKA_MODULUS)
	if err != nil {
		return nil, err
	}
	exponent, err := readAttribute(m, s, h, pkcs11.CKA_PUBLIC_EXPONENT)
	if err != nil {
		return nil, err
	}
	n, e := new(big.Int).SetBytes(modulus), new(big.Int).SetBytes(exponent)
	if n.BitLen() != bits || n.Bit(0) == 0 || !e.IsInt64() || e.Int64() < rsaExponent || e.Int64() > 1<<31-1 || e.Bit(0) == 0 {
		return nil, fmt.Errorf("RSA key has a %d-bit modulus and a %d-bit public exponent; expected a %d-bit "+
			"modulus and an odd exponent from 65537 to 2^31",
			n.BitLen(), e.BitLen(), bits)
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
}

// verifyWrapped checks that blob contains the same key as the HSM object that was wrapped. It does so by unwrapping
// blob and performing one operation with the result.
func (t *Token) verifyWrapped(ctx context.Context, op string, s *session, k *keyKind, pub crypto.PublicKey, blob []byte,
	made pkcs11.ObjectHandle) error {
	return t.withWrapped(ctx, op, s, k, blob, func(held *cachedKey) error {
		return t.testCopy(s, k, pub, made, held.handle)
	})
}

// errKeyMismatch means that a key in the HSM differs from the original or does not match its public key.
var errKeyMismatch = errors.New("the key in the HSM does not match the original key")

func (t *Token) verifySigner(s *session, k *keyKind, pub crypto.PublicKey, h pkcs11.ObjectHandle) error {
	digest := sha256.Sum256([]byte("cryptoserve/kcv"))
	mechanism, input := k.signingInput(hashes[algs.SHA256], digest[:])
	signature, err := t.module.Sign(s.handle, mechanism, h, input)
	if err != nil {
		return err
	}
	if k.verify(pub, hashes[algs.SHA256], digest[:], signature) != nil {
		return errBadSignature
	}
	return nil
}

func (t *Token) verifyAgreement(s *session, c *curve, pub crypto.PublicKey, h pkcs11.ObjectHandle) error {
	ours, err := pub.(*ecdsa.PublicKey).ECDH()
	if err != nil {
		return err
	}
	peer, err := c.ecdh.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	want, err := peer.ECDH(ours)
	if err != nil {
		return err
	}
	got, err := t.agree(s, c, h, peer.PublicKey().Bytes())
	if err != nil {
		return err
	}
	defer clear(got)
	if subtle.ConstantTimeCompare(got, want) != 1 {
		return errKeyMismatch
	}
	return nil
}

func (t *Token) verifyGCM(s *session, made, unwrapped pkcs11.ObjectHandle) error {
	want := []byte("cryptoserve/kcv")
	sealed, err := t.sealGCM(s, made, want, nil)
	if err != nil {
		return err
	}
	got, err := t.openGCM(s, unwrapped, sealed, nil)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return errKeyMismatch
	}
	return nil
}

func (t *Token) verifyMAC(s *session, k *keyKind, handles ...pkcs11.ObjectHandle) error {
	var macs [][]byte
	for _, h := range handles {
		mac, err := t.module.Sign(s.handle, p11.Mechanism{Type: k.mechanism}, h, []byte("cryptoserve/kcv"))
		if err != nil {
			return err
		}
		macs = append(macs, mac)
	}
	if len(macs[0]) != k.macBytes() || len(slices.CompactFunc(macs, bytes.Equal)) != 1 {
		return errKeyMismatch
	}
	return nil
}

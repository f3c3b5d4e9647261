package hsm

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"

	"github.com/miekg/pkcs11"
	"golang.org/x/time/rate"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/p11uri"
)

// adopted identifies a key pair in a Store, and the algorithm to use it with.
type adopted struct {
	uri    string
	public []byte // DER SubjectPublicKeyInfo, which is the key's identity
	kind   *keyKind
}

// Check looks up the key pair at uri again and verifies with a test operation that it belongs to public, a DER
// SubjectPublicKeyInfo, and works with the algorithm.
func (s *Store) Check(ctx context.Context, uri string, name algs.Name, public []byte) error {
	const op = "hsm.Store.Check"
	k, err := kindOf(op, name, storeMechanisms...)
	if err != nil {
		return err
	}
	return s.check(ctx, op, adopted{uri, public, k})
}

func (s *Store) check(ctx context.Context, op string, key adopted) error {
	return s.withPair(ctx, op, key, false, func(c *storeConn, pair *storePair) error {
		if k := key.kind; k.oaep != nil {
			return c.withSession(ctx, func(session pkcs11.SessionHandle) error { return c.checkOAEP(session, k.oaep, pair) })
		}
		// A random digest has no known preimage, so the test signature is valid for no message.
		h := hashes[algs.SHA256]
		digest := make([]byte, h.host.Size())
		rand.Read(digest)
		for _, use := range key.kind.uses() {
			if _, err := c.sign(ctx, use, pair, h, digest); err != nil {
				return err
			}
		}
		return nil
	})
}

// SignDigest is like Token.SignDigest for the key pair at uri, but supports only SHA-224, SHA-256, SHA-384 and SHA-512.
func (s *Store) SignDigest(ctx context.Context, uri string, name algs.Name, public []byte, hashName algs.Name,
	padding signature.Padding, digest []byte) (signed []byte, err error) {
	const op = "hsm.Store.SignDigest"
	k, err := kindOf(op, name, pkcs11.CKM_ECDSA, pkcs11.CKM_RSA_PKCS, pkcs11.CKM_RSA_PKCS_PSS)
	if err != nil {
		return nil, err
	}
	use, err := k.withPadding(op, padding)
	if err != nil {
		return nil, err
	}
	h := hashes[hashName]
	if h == nil || h.mechanism == 0 {
		return nil, fault.New(fault.AlgorithmDisallowed, op,
			"adopted keys support only SHA-224, SHA-256, SHA-384 and SHA-512")
	}
	if len(digest) != h.host.Size() {
		return nil, fieldError(op, "digest", fmt.Sprintf("a %s digest must be %d bytes", hashName, h.host.Size()))
	}
	err = s.withPair(ctx, op, adopted{uri, public, k}, true, func(c *storeConn, pair *storePair) (err error) {
		signed, err = c.sign(ctx, use, pair, h, digest)
		return err
	})
	return signed, err
}

// DecryptOAEP is like Token.DecryptOAEP for the key pair at uri.
func (s *Store) DecryptOAEP(ctx context.Context, uri string, name algs.Name, public, ciphertext, label []byte) (
	[]byte, error) {
	const op = "hsm.Store.DecryptOAEP"
	k, err := kindOf(op, name, pkcs11.CKM_RSA_PKCS_OAEP)
	if err != nil {
		return nil, err
	}
	return s.decryptOAEP(ctx, op, adopted{uri, public, k}, ciphertext, label)
}

func (s *Store) decryptOAEP(ctx context.Context, op string, key adopted, ciphertext, label []byte) ([]byte, error) {
	if len(label) > maxLabelBytes {
		return nil, fieldError(op, "label", "the label must be at most 64 KiB")
	}
	var plaintext []byte
	var valid bool
	if len(ciphertext) == key.kind.bits/8 {
		if err := s.withPair(ctx, op, key, true, func(c *storeConn, pair *storePair) error {
			return c.withSession(ctx, func(session pkcs11.SessionHandle) (err error) {
				plaintext, valid, err = c.decrypt(session, key.kind.oaep, pair, ciphertext, label)
				return err
			})
		}); err != nil {
			return nil, err
		}
	}
	if !valid {
		return nil, fault.New(fault.DecryptFailed, op, publicDetails[fault.DecryptFailed])
	}
	return plaintext, nil
}

// withPair runs f with the key pair. If cached is set, it first tries the result of an earlier lookup.
func (s *Store) withPair(ctx context.Context, op string, key adopted, cached bool,
	f func(*storeConn, *storePair) error) error {
	use := func(c *storeConn) error {
		if found, ok := c.pairs.Load(key.uri); ok && cached && found.(*storePair).fits(key) == nil {
			err := f(c, found.(*storePair))
			if err == nil || storeLost(err) || errors.Is(err, fault.HSMUnavailable) {
				return err
			} // the key may have been deleted, replaced or restored under a new handle
		}
		pair, err := c.resolve(ctx, key)
		if err != nil {
			return err
		}
		err = f(c, pair)
		if _, row, _ := lookUpCKR(err); row.class == classRequest {
			return keyProblem(fault.AlgorithmDisallowed, err, fmt.Sprintf("the HSM rejected %s with this key (%s); "+
				"use another algorithm or hash", key.kind.name, row.name))
		}
		return err
	}
	refreshes := map[bool]*rate.Limiter{false: s.checkRefreshes, true: s.useRefreshes}[cached]
	err := s.do(ctx, use)
	stale := errors.Is(err, ErrKeyMissing) || errors.Is(err, ErrKeyReplaced) || errors.Is(err, ErrNoPublicKey)
	if stale && refreshes.Allow() && s.refresh(ctx) {
		err = s.do(ctx, use)
	}
	if err != nil {
		return s.keyFault(op, "key "+key.uri, err)
	}
	return nil
}

// resolve looks up a key pair, verifies that it is the expected one, and caches it.
func (c *storeConn) resolve(ctx context.Context, key adopted) (*storePair, error) {
	selector, err := p11uri.ParseObject(key.uri)
	if err != nil {
		return nil, keyProblem(fault.Malformed, nil, err.Error())
	}
	pair, err := c.lookUp(ctx, selector)
	if errors.Is(err, ErrKeyMissing) && selector.Label != "" && len(selector.ID) > 0 {
		// A key that replaces another under its label often has a new ID.
		other, err := c.lookUp(ctx, p11uri.Object{Label: selector.Label})
		if err == nil && !bytes.Equal(other.Public, key.public) {
			return nil, other.fits(key)
		}
	}
	if err != nil {
		c.pairs.Delete(key.uri)
		return nil, err
	}
	c.pairs.Store(key.uri, pair)
	return pair, pair.fits(key)
}

// fits returns why p cannot serve as key, or nil.
func (p *storePair) fits(key adopted) error {
	switch k := key.kind; {
	case !bytes.Equal(p.Public, key.public):
		return keyProblem(fault.KeyState, ErrKeyReplaced, "the store holds a different key under this name; "+
			"restore the original key, or adopt the new one")
	case !k.matchesPublicKey(p.public):
		return keyProblem(fault.AlgorithmDisallowed, ErrKeyUnsupported,
			fmt.Sprintf("the key is %s and cannot be used with %s; use one of %v", p.Type, k.name, p.Algorithms))
	case !p.usages[k.usages[0]]:
		attribute := map[uint]string{pkcs11.CKA_SIGN: "CKA_SIGN", pkcs11.CKA_DECRYPT: "CKA_DECRYPT"}[k.usages[0]]
		return keyProblem(fault.AlgorithmDisallowed, ErrKeyUsage,
			fmt.Sprintf("the private key lacks %s, which %s needs; use one of %v", attribute, k.name, p.Algorithms))
	default:
		return nil
	}
}

// mismatchedPair returns the error for a result that does not match the public key.
func mismatchedPair() error {
	return keyProblem(fault.KeyState, ErrKeyReplaced, "the private key does not match its public key object or "+
		"certificate, or the HSM is faulty; check both objects with the vendor utility")
}

// sign returns a signature that it has verified.
func (c *storeConn) sign(ctx context.Context, k *keyKind, pair *storePair, h *hashSpec, digest []byte) (
	signed []byte, err error) {
	mechanism, input := k.signingInput(h, digest)
	if err := c.withSession(ctx, func(session pkcs11.SessionHandle) error {
		signed, err = c.helper.Sign(session, mechanism, pair.object, input)
		return err
	}); err != nil {
		return nil, err
	}
	// Verify after releasing the session, so that other operations can use it.
	if k.verify(pair.public, h, digest, signed) != nil {
		return nil, mismatchedPair()
	}
	return signed, nil
}

// decrypt reports an invalid ciphertext as valid == false, whichever code the HSM returned for it.
//
// A plaintext cannot be verified with the public key, so every call also decrypts a known ciphertext. That separates
// invalid input from a failing key, and detects a handle that the HSM has reassigned to another key.
func (c *storeConn) decrypt(session pkcs11.SessionHandle, o *oaep, pair *storePair, ciphertext, label []byte) (
	plaintext []byte, valid bool, _ error) {
	plaintext, err := c.helper.Decrypt(session, o.mechanism(label), pair.object, ciphertext)
	if storeLost(err) {
		return nil, false, err
	}
	if err := c.roundTrip(session, o, pair, nil, nil); err != nil {
		clear(plaintext)
		return nil, false, err
	}
	if err != nil { // the failure may have been transient
		plaintext, err = c.helper.Decrypt(session, o.mechanism(label), pair.object, ciphertext)
	}
	if storeLost(err) {
		return nil, false, err
	}
	return plaintext, err == nil, nil
}

// roundTrip encrypts a message with one OAEP label and has the HSM decrypt it with another.
func (c *storeConn) roundTrip(session pkcs11.SessionHandle, o *oaep, pair *storePair,
	encryptLabel, decryptLabel []byte) error {
	want := []byte("cryptoserve/kcv")
	ciphertext, err := o.encrypt(pair.public.(*rsa.PublicKey), want, encryptLabel)
	if err != nil {
		return keyProblem(fault.AlgorithmDisallowed, ErrKeyUnsupported, "the public key is invalid: "+err.Error())
	}
	got, err := c.helper.Decrypt(session, o.mechanism(decryptLabel), pair.object, ciphertext)
	if errors.Is(err, pkcs11.Error(pkcs11.CKR_ENCRYPTED_DATA_INVALID)) || err == nil && !bytes.Equal(got, want) {
		return mismatchedPair()
	}
	return err
}

// checkOAEP verifies that the key decrypts and that the HSM does not ignore OAEP labels.
func (c *storeConn) checkOAEP(session pkcs11.SessionHandle, o *oaep, pair *storePair) error {
	if err := c.roundTrip(session, o, pair, nil, nil); err != nil || !o.labels {
		return err
	}
	label := []byte("cryptoserve/kcv")
	accepted := c.roundTrip(session, o, pair, label, label)
	rejected := c.roundTrip(session, o, pair, nil, label)
	switch {
	case storeLost(accepted):
		return accepted
	case storeLost(rejected):
		return rejected
	case accepted != nil || rejected == nil:
		return keyProblem(fault.AlgorithmDisallowed, ErrKeyUnsupported,
			"the HSM does not support RSA-OAEP labels; use the key for signing only")
	default:
		return nil
	}
}

package hsm

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/binary"
	"errors"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// importPairKind describes the RSA key pairs that unwrap imported keys. Its name field is only a description, not an
// entry in package algs.
var importPairKind = rsaKind("import key pair", 4096, pkcs11.CKM_RSA_PKCS_OAEP, pkcs11.CKA_UNWRAP)

// MaxWrapped is the maximum size of a wrapped key passed to ImportWrapped or UnwrapLegacy: 8 KiB.
const MaxWrapped = 8 << 10

// ImportPair generates an RSA-4096 key pair for importing external keys. The private key can only unwrap. public is the
// DER SubjectPublicKeyInfo. blob is the wrapped private key, which can be passed to ImportWrapped or UnwrapLegacy on
// any node. The key to import must be wrapped in the CKM_RSA_AES_KEY_WRAP format (PKCS#11 v3.0 mechanisms, section
// 2.1.23):
//
//	RSA-OAEP(public, ephemeral AES-256 key) (512 bytes) || AES-KWP(ephemeral key, key to import)
//
// AES-KWP is defined in RFC 5649. Private keys are encoded as PKCS#8 (RFC 5958) and secret keys as raw bytes. OAEP uses
// an empty label, and oaepHash is both the OAEP hash and the MGF1 hash. It is SHA-256, or SHA-1 if the HSM supports
// nothing stronger.
func (t *Token) ImportPair(ctx context.Context, tenant string) (public, blob []byte, oaepHash algs.Name, err error) {
	const op = "hsm.ImportPair"
	if err := t.lockKeygen(ctx, op); err != nil {
		return nil, nil, "", err
	}
	defer t.unlockKeygen()
	err = t.doNewKey(ctx, op, importPairKind, t.do, func(s *session) error {
		if err := t.checkSupported(op, importPairKind); err != nil {
			return err
		}
		public, blob, oaepHash, err = t.generateImportKeyPair(ctx, op, s, tenant)
		return err
	})
	if err == nil {
		err = checkCanceled(ctx, op)
	}
	if err != nil {
		return nil, nil, "", err
	}
	return public, blob, oaepHash, nil
}

func (t *Token) generateImportKeyPair(ctx context.Context, op string, s *session, tenant string) (public, blob []byte, hash algs.Name, err error) {
	keys, err := t.loadedKeys(op)
	if err != nil {
		return nil, nil, "", err
	}
	made, half, err := t.generateSessionKey(s, importPairKind)
	if err != nil {
		return nil, nil, "", err
	}
	defer func() { err = errors.Join(err, t.destroy(s, made), t.destroy(s, half)) }()
	pub, err := t.readRSA(s, importPairKind, half)
	if err != nil {
		return nil, nil, "", err
	}
	if public, err = x509.MarshalPKIXPublicKey(pub); err != nil {
		return nil, nil, "", err
	}
	if blob, err = t.wrapKey(op, s, keys, tenant, importPairKind, made); err != nil {
		return nil, nil, "", err
	}
	err = t.withWrapped(ctx, op, s, importPairKind, blob, func(held *cachedKey) error {
		strongest, _, err := t.unwrapTestKey(s, held.handle, pub, transportTemplate())
		if err == nil {
			hash = strongest.name
		}
		return err
	})
	return public, blob, hash, err
}

// transportTemplate returns the template of the ephemeral AES key of an import: a session object that can only unwrap.
func transportTemplate() []*pkcs11.Attribute {
	return append(encodeAttributes(unwrappedKeyAttributes(pkcs11.CKO_SECRET_KEY)), append(encodeAttributes(usages(secretUsages, pkcs11.CKA_UNWRAP)),
		pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_AES),
		pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, true))...)
}

// ImportWrapped imports a key that was wrapped as described at ImportPair. Both unwrapping steps run in the HSM, and
// the results have the same form as those of GenerateKey. The public key is read from the HSM for RSA and computed by
// the HSM for EC. ImportWrapped checks the key's size or curve and tests the key once. If public is not empty, it must
// be the matching DER SubjectPublicKeyInfo.
//
// If wrapped is invalid, ImportWrapped returns fault.Malformed for the request field wrapped_key, with the same message
// for every defect. If public does not match, it returns fault.Malformed for the field public_key. It returns
// fault.AlgorithmDisallowed for an unsupported algorithm.
func (t *Token) ImportWrapped(
	ctx context.Context, tenant string, pairBlob []byte, name algs.Name, wrapped, public []byte,
) (spki, blob []byte, err error) {
	const op = "hsm.ImportWrapped"
	k, err := kindOf(op, name)
	if err != nil {
		return nil, nil, err
	}
	if k.oaep != nil { // testing OAEP support may generate a key pair
		if err := t.lockKeygen(ctx, op); err != nil {
			return nil, nil, err
		}
		defer t.unlockKeygen()
	}
	var pub crypto.PublicKey
	err = t.do(ctx, op, func(s *session) error {
		if err := t.checkImportSupported(op, k); err != nil {
			return err
		}
		if err := t.checkTrial(ctx, op, s, k); err != nil {
			return err
		}
		pub, blob, err = t.importKey(ctx, op, s, tenant, k, pairBlob, wrapped)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if k.isKeyPair() {
		if spki, err = x509.MarshalPKIXPublicKey(pub); err != nil {
			return nil, nil, fault.Wrap(fault.Internal, op, "", err)
		}
	}
	if len(public) > 0 && !samePublic(pub, public) {
		return nil, nil, fieldError(op, "public_key", "the public key does not match the wrapped key")
	}
	return spki, blob, nil
}

func samePublic(pub crypto.PublicKey, der []byte) bool {
	other, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return false
	}
	key, ok := pub.(interface{ Equal(crypto.PublicKey) bool })
	return ok && key.Equal(other)
}

// checkImportSupported fails if the HSM cannot import or use keys of kind k.
func (t *Token) checkImportSupported(op string, k *keyKind) error {
	if k.hasRawPublicKey() { // their private key objects have no attribute for the public key
		return fault.New(fault.AlgorithmDisallowed, op, string(k.name)+" keys cannot be imported into the HSM; "+
			"generate the key in the HSM, or set protection to \"host\"")
	}
	if err := t.checkSupported(op, importPairKind); err != nil {
		return err
	}
	if k.curve != nil && (!t.module.profile.AllowsReadableSecrets() || !(*t.mechanisms.Load())[pkcs11.CKM_ECDH1_DERIVE]) {
		return fault.New(fault.AlgorithmDisallowed, op, "the HSM cannot import "+string(k.name)+
			" keys: computing the public key requires "+profile.MechanismName(pkcs11.CKM_ECDH1_DERIVE)+" with a readable result")
	}
	return t.checkSupported(op, k)
}

func (t *Token) importKey(ctx context.Context, op string, s *session, tenant string, k *keyKind, pairBlob, wrapped []byte) (
	pub crypto.PublicKey, blob []byte, err error) {
	keys, err := t.loadedKeys(op)
	if err != nil {
		return nil, nil, err
	}
	received, err := t.unwrapImported(ctx, op, s, pairBlob, wrapped, k.importTemplate())
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, t.destroy(s, received)) }()
	if pub, err = t.checkImportedKey(s, k, received); err != nil {
		return nil, nil, t.classifyImportError(op, s, err)
	}
	if blob, err = t.wrapKey(op, s, keys, tenant, k, received); err != nil {
		return nil, nil, t.classifyImportError(op, s, err)
	}
	if err := t.verifyWrapped(ctx, op, s, k, pub, blob, received); err != nil {
		return nil, nil, t.classifyImportError(op, s, err)
	}
	return pub, blob, nil
}

// importTemplate returns the attributes that an imported key has until it is wrapped under the cluster's wrapping key.
// During that time an EC key allows both signing and key agreement, because computePublic needs both.
func (k *keyKind) importTemplate() []*pkcs11.Attribute {
	if k.curve != nil {
		return k.extractableTemplate([]uint{pkcs11.CKA_SIGN, pkcs11.CKA_DERIVE}, pkcs11.CKM_ECDSA, pkcs11.CKM_ECDH1_DERIVE)
	}
	return k.extractableTemplate(k.usages, k.mechanisms()...)
}

// unwrapImported unwraps the ephemeral AES key and then the imported key, which gets the attributes in template.
func (t *Token) unwrapImported(ctx context.Context, op string, s *session, pairBlob, wrapped []byte, template []*pkcs11.Attribute) (
	received pkcs11.ObjectHandle, err error) {
	if len(wrapped) > MaxWrapped {
		return 0, wrappedKeyError(op, errors.New("wrapped key is too long"))
	}
	err = t.withWrapped(ctx, op, s, importPairKind, pairBlob, func(pair *cachedKey) (err error) {
		block := importPairKind.bits / 8
		if len(wrapped) < block {
			return wrappedKeyError(op, errors.New("wrapped key is too short"))
		}
		transport, err := t.unwrapTransport(s, pair.handle, wrapped[:block])
		if err != nil {
			return t.classifyImportError(op, s, err)
		}
		defer func() { err = errors.Join(err, t.destroy(s, transport)) }()
		received, err = t.module.UnwrapKey(s.handle, keyWrap(), transport, wrapped[block:], template)
		return t.classifyImportError(op, s, err)
	})
	return received, err
}

// unwrapTransport unwraps the ephemeral AES key of an import. It tries each OAEP hash in turn, because the sender used
// the hash chosen by the HSM that generated the import key pair, which may be another node's HSM. The error code does
// not distinguish a wrong hash from invalid input.
func (t *Token) unwrapTransport(s *session, pair pkcs11.ObjectHandle, block []byte) (h pkcs11.ObjectHandle, err error) {
	for _, o := range importOAEP {
		h, err = t.module.UnwrapKey(s.handle, o.mechanism(nil), pair, block, transportTemplate())
		if class := classOf(err); err == nil || class != classRequest && class != classUnspecific {
			break
		}
	}
	return h, err
}

// classifyImportError decides whether an import failed because of the caller's input or because of the HSM. It returns
// an "invalid wrapped key" error in the first case and err unchanged in the second.
func (t *Token) classifyImportError(op string, s *session, err error) error {
	if err == nil || errors.Is(err, fault.HSMUnavailable) || errors.Is(err, fault.Unavailable) || errors.Is(err, ErrWeakKey) {
		return err
	}
	switch classOf(err) {
	case classNone, classRequest:
		return wrappedKeyError(op, err)
	case classUnspecific:
		if t.checkHealth(s) == nil {
			return wrappedKeyError(op, err)
		}
		return err
	default:
		return err
	}
}

func wrappedKeyError(op string, cause error) error {
	const detail = "the wrapped key is invalid; check that it matches the algorithm and was wrapped for this import"
	return &fault.Error{Kind: fault.Malformed, Op: op, Detail: detail, Err: cause,
		Fields: []fault.Field{{Name: "wrapped_key", Detail: detail}}}
}

// checkImportedKey checks an imported key's size or curve against k. For a key pair, it returns the public key.
func (t *Token) checkImportedKey(s *session, k *keyKind, h pkcs11.ObjectHandle) (crypto.PublicKey, error) {
	switch {
	case k.curve != nil:
		params, err := readAttribute(t.module, s, h, pkcs11.CKA_EC_PARAMS)
		if err != nil {
			return nil, err
		}
		if string(params) != string(k.curve.oid) {
			return nil, errors.New("key is on the wrong curve")
		}
		return t.computePublic(s, k.curve, h)
	case k.isKeyPair():
		return t.readRSA(s, k, h)
	default:
		return nil, t.checkLength(s, k, h)
	}
}

// checkLength returns an error unless the secret key h has a length that kind k allows.
func (t *Token) checkLength(s *session, k *keyKind, h pkcs11.ObjectHandle) error {
	value, err := readAttribute(t.module, s, h, pkcs11.CKA_VALUE_LEN)
	if class := classOf(err); err != nil && class != classRequest {
		return err
	}
	n := 0
	if err == nil && len(value) == 8 {
		n = int(binary.NativeEndian.Uint64(value)) //nolint:gosec // G115: a valid key length fits in an int
	}
	if n == 0 { // SoftHSM2 reports zero for unwrapped keys
		if n, err = t.secretKeyLength(s, h); err != nil {
			return err
		}
	}
	if n < k.bits/8 || n > k.maxImportBytes {
		return errLength
	}
	return nil
}

// secretKeyLength determines the length of a secret key by wrapping it with a temporary key and measuring the result.
//
// It first tries AES key wrap (RFC 3394), which accepts only multiples of 8 bytes and adds exactly 8 bytes, so the
// result gives the exact length. It falls back to AES-KWP (RFC 5649), which pads the key, so the result gives only a
// range of possible lengths. If the HSM supports RFC 3394 but rejected this key, secretKeyLength returns the minimum of
// that range.
//
// If the HSM does not support RFC 3394, secretKeyLength returns the maximum of the range, so an HMAC key that is up to
// 7 bytes too short is accepted. HMAC treats such a key like its zero-padded form. AES keys are not affected, because
// their lengths are multiples of 8.
func (t *Token) secretKeyLength(s *session, h pkcs11.ObjectHandle) (n int, err error) {
	wrapping, err := t.module.GenerateKey(s.handle, p11.Mechanism{Type: pkcs11.CKM_AES_KEY_GEN},
		append(encodeAttributes(unwrappedKeyAttributes(pkcs11.CKO_SECRET_KEY)), append(encodeAttributes(usages(secretUsages, pkcs11.CKA_WRAP)),
			pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, true),
			pkcs11.NewAttribute(pkcs11.CKA_VALUE_LEN, keyBytes))...))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, t.destroy(s, wrapping)) }()
	const added, limit = 8, 7 // bytes added by wrapping; maximum padding
	odd := 0
	if (*t.mechanisms.Load())[pkcs11.CKM_AES_KEY_WRAP] {
		plain := p11.Mechanism{Type: pkcs11.CKM_AES_KEY_WRAP}
		wrapped, err := t.module.WrapKey(s.handle, plain, wrapping, h)
		if err == nil {
			return len(wrapped) - added, nil
		}
		odd = limit
	}
	wrapped, err := t.module.WrapKey(s.handle, keyWrap(), wrapping, h)
	return len(wrapped) - added - odd, err
}

var errLength = errors.New("key has the wrong length")

// computePublic computes the public key of an EC private key object, because PKCS#11 v2.40 does not store CKA_EC_POINT
// on private keys. ECDH with the curve's base point yields the public key's x-coordinate. Two points have that
// coordinate, and a test signature shows which one is the public key.
func (t *Token) computePublic(s *session, c *curve, h pkcs11.ObjectHandle) (*ecdsa.PublicKey, error) {
	x, err := t.agree(s, c, h, c.basePoint())
	if err != nil {
		return nil, err
	}
	digest := make([]byte, 32)
	binary.BigEndian.PutUint64(digest, 1) // with a zero digest, the signature would verify under both points
	raw, err := t.module.Sign(s.handle, p11.Mechanism{Type: pkcs11.CKM_ECDSA}, h, digest)
	if err != nil {
		return nil, err
	}
	signature, err := c.derSignature(raw)
	if err != nil {
		return nil, err
	}
	for _, parity := range []byte{2, 3} {
		x, y := elliptic.UnmarshalCompressed(c.elliptic, append([]byte{parity}, x...))
		if x == nil {
			return nil, errors.New("the HSM's ECDH result is not a point on the curve")
		}
		point := append([]byte{4}, x.FillBytes(make([]byte, c.bytes))...)
		pub, err := ecdsa.ParseUncompressedPublicKey(c.elliptic, append(point, y.FillBytes(make([]byte, c.bytes))...))
		if err != nil {
			return nil, err
		}
		if ecdsa.VerifyASN1(pub, digest, signature) {
			return pub, nil
		}
	}
	return nil, errBadSignature
}

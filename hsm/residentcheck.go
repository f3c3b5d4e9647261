package hsm

import (
	"crypto"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"math/big"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
)

// checkInput is the input from which the check values of master keys and resident keys are computed.
const checkInput = "cryptoserve/kcv"

// checkValue returns the value that identifies the resident key h. It is stored in the key's reference.
//
//	HMAC, CMAC  the first 8 bytes of the MAC of checkInput
//	AES-GCM     nonce || ciphertext || tag of checkInput; not reproducible, since the HSM may choose the nonce
//	ECDH        the first 8 bytes of the SHA-256 of the public key's x-coordinate, computed with the private key
//	RSA-OAEP    the first 8 bytes of the SHA-256 of the modulus
//	ML-KEM      the first 8 bytes of the SHA-256 of the shared secret of an all-zero ciphertext
//	signing     empty, because every signature is verified against the public key
func (t *Token) checkValue(s *session, k *keyKind, h pkcs11.ObjectHandle) ([]byte, error) {
	switch k.mechanism {
	case pkcs11.CKM_ECDSA, pkcs11.CKM_RSA_PKCS, pkcs11.CKM_RSA_PKCS_PSS, p11.MechanismEdDSA, p11.MechanismMLDSA:
		return nil, nil
	case p11.MechanismMLKEM:
		return t.kemCheckValue(s, k, h)
	case pkcs11.CKM_AES_GCM:
		return t.sealGCM(s, h, []byte(checkInput), nil)
	case pkcs11.CKM_ECDH1_DERIVE:
		x, err := t.agree(s, k.curve, h, k.curve.basePoint())
		return fingerprintInteger(x), err
	case pkcs11.CKM_RSA_PKCS_OAEP:
		modulus, err := readAttribute(t.module, s, h, pkcs11.CKA_MODULUS)
		return fingerprintInteger(modulus), err
	default:
		mac, err := t.module.Sign(s.handle, p11.Mechanism{Type: k.mechanism}, h, []byte(checkInput))
		return mac[:min(len(mac), kcvBytes)], err
	}
}

// fingerprintInteger hashes a big-endian integer, ignoring leading zeros.
func fingerprintInteger(b []byte) []byte {
	sum := sha256.Sum256(new(big.Int).SetBytes(b).Bytes())
	return sum[:kcvBytes]
}

// basePoint returns the curve's generator as an uncompressed point.
func (c *curve) basePoint() []byte {
	params := c.elliptic.Params()
	point := append([]byte{4}, params.Gx.FillBytes(make([]byte, c.bytes))...)
	return append(point, params.Gy.FillBytes(make([]byte, c.bytes))...)
}

// compareCheckValue returns errKeyMismatch if want is not a check value of the key h.
func (t *Token) compareCheckValue(s *session, k *keyKind, h pkcs11.ObjectHandle, want []byte) error {
	if k.mechanism == pkcs11.CKM_AES_GCM {
		if len(want) < gcmNonce+gcmTag {
			return errKeyMismatch
		}
		_, err := t.openGCM(s, h, want, nil)
		if errors.Is(err, ErrTag) {
			return errKeyMismatch
		}
		return err
	}
	got, err := t.checkValue(s, k, h)
	if err == nil && subtle.ConstantTimeCompare(got, want) != 1 {
		return errKeyMismatch
	}
	return err
}

// testKey performs the operation that the key h is meant for. For a key pair, it compares the result with pub.
func (t *Token) testKey(s *session, k *keyKind, pub crypto.PublicKey, h pkcs11.ObjectHandle) error {
	return t.testCopy(s, k, pub, h, h)
}

// testCopy is like testKey, but also checks that a secret key h has the same value as the key original.
func (t *Token) testCopy(s *session, k *keyKind, pub crypto.PublicKey, original, h pkcs11.ObjectHandle) error {
	switch k.mechanism {
	case pkcs11.CKM_ECDSA, pkcs11.CKM_RSA_PKCS, pkcs11.CKM_RSA_PKCS_PSS:
		return t.verifySigner(s, k, pub, h)
	case p11.MechanismEdDSA, p11.MechanismMLDSA:
		return t.verifyMessageSigner(s, k, pub, h)
	case p11.MechanismMLKEM:
		return t.verifyDecapsulation(s, pub, h)
	case pkcs11.CKM_ECDH1_DERIVE:
		return t.verifyAgreement(s, k.curve, pub, h)
	case pkcs11.CKM_RSA_PKCS_OAEP:
		return t.verifyOAEP(s, k, pub, h)
	case pkcs11.CKM_AES_GCM:
		return t.verifyGCM(s, original, h)
	default:
		return t.verifyMAC(s, k, original, h)
	}
}

package hsm

import (
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// transportKeyBits is the modulus size of a transport key that carries real keys. It gives 128-bit security (NIST SP
// 800-57 part 1, table 2). Its ciphertexts are never stored or sent over the network.
const transportKeyBits = 3072

// transportKey is a temporary RSA key pair through which secret keys enter the HSM. Both halves are session objects, so
// other processes cannot use them, and they disappear if this process crashes.
type transportKey struct {
	label   string // unique to this key pair
	private pkcs11.ObjectHandle
	public  *rsa.PublicKey
	hash    *oaep // the strongest OAEP hash that the HSM can unwrap with
}

// withTransportKey generates a transport key, calls f and destroys the key. f must not reconnect to the HSM.
func (t *Token) withTransportKey(s *session, f func(*transportKey) error) (err error) {
	k, err := t.newTransportKey(s, transportKeyBits)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.destroy(s, k.private)) }()
	return f(k)
}

// newTransportKey generates a transport key. The caller must destroy its private key.
func (t *Token) newTransportKey(s *session, bits int) (_ *transportKey, err error) {
	k := &transportKey{label: "cs-transport-" + rand.Text()[:12]}
	private := sessionObject(privateKey(pkcs11.CKK_RSA, pkcs11.CKM_RSA_PKCS_OAEP, nil, pkcs11.CKA_UNWRAP))
	public := sessionObject(*publicKey(pkcs11.CKK_RSA, []attribute{
		{"CKA_MODULUS_BITS", pkcs11.CKA_MODULUS_BITS, bits},
		{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(rsaExponent).Bytes()},
	}, pkcs11.CKA_WRAP))
	var half pkcs11.ObjectHandle
	module := t.module.forTemporaryKeys()
	half, k.private, err = module.GenerateKeyPair(s.handle, p11.Mechanism{Type: pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN},
		public.template(k.label), private.template(k.label))
	if err != nil {
		return nil, fmt.Errorf("generate a temporary RSA key pair: %w", err)
	}
	k.public, err = readRSAKey(t.module, s, bits, half)
	if err = errors.Join(err, t.destroy(s, half)); err == nil {
		k.hash, err = t.unwrapHash(s, k.private, k.public)
	}
	if err != nil {
		return nil, errors.Join(err, t.destroy(s, k.private))
	}
	return k, nil
}

// unwrapHash unwraps a random session key with an RSA key pair and returns the strongest OAEP hash that works.
func (t *Token) unwrapHash(s *session, private pkcs11.ObjectHandle, public *rsa.PublicKey) (*oaep, error) {
	hash, _, err := t.unwrapTestKey(s, private, public, secretTemplate(false, true, false))
	return hash, err
}

// unwrapTestKey unwraps a random key with an RSA key pair and the given template, and destroys it. It returns the
// strongest OAEP hash that works, and the key as wrapped with that hash.
func (t *Token) unwrapTestKey(s *session, private pkcs11.ObjectHandle, public *rsa.PublicKey,
	template []*pkcs11.Attribute) (hash *oaep, wrapped []byte, err error) {
	key := randomKey()
	module := t.module.forTestKeys().forTemporaryKeys()
	var rejected error
	for _, hash := range importOAEP {
		if wrapped, err = hash.wrapTestKey(public, key); err != nil {
			return nil, nil, err
		}
		h, err := module.UnwrapKey(s.handle, hash.mechanism(nil), private, wrapped, template)
		if err == nil {
			return hash, wrapped, t.module.DestroyObject(s.handle, h)
		}
		if classOf(err) != classRequest {
			return nil, nil, err
		}
		rejected = err
		if _, named := errors.AsType[*attributeProblem](err); named {
			break // another hash would hide the cause
		}
	}
	return nil, nil, fault.Wrap(fault.AlgorithmDisallowed, "hsm.unwrapTestKey",
		"the HSM cannot unwrap a test key: "+describe(rejected), explainedError{rejected})
}

// randomKey returns the value of a secret test key.
func randomKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails
	return key
}

// importSharedKey stores value in the HSM as the persistent master or wrapping key that sp describes, and checks the
// new object's attributes. The caller verifies the key's check value, and deletes the label on failure.
func (t *Token) importSharedKey(s *session, k *transportKey, value []byte, sp *keySpec) error {
	wrapped, err := k.hash.encrypt(k.public, value, nil)
	if err != nil {
		return err
	}
	if err := t.unwrapKey(s, k.hash, k.private, wrapped, sp); err != nil {
		return fmt.Errorf("unwrap %s: %w", sp.label, err)
	}
	_, err = t.find(s, sp)
	return err
}

// sessionObject returns the description of a session object that is otherwise like o.
func sessionObject(o object) object { return withAttribute(o, pkcs11.CKA_TOKEN, false) }

// withAttribute returns a copy of o in which an existing boolean attribute has the given value.
func withAttribute(o object, typ uint, value bool) object {
	o.attributes = slices.Clone(o.attributes)
	for i := range o.attributes {
		if o.attributes[i].typ == typ {
			o.attributes[i].want = value
		}
	}
	return o
}

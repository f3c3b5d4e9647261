package pki

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
)

// newCAKey generates a CA key and returns its signer and its stored form. The HSM wraps the key if it supports
// wrapping. Otherwise the key is encrypted under a key that the HSM derives.
func (m *Manager) newCAKey(ctx context.Context) (signer crypto.Signer, stored []byte, err error) {
	if m.hsm.Profile().Wraps() {
		public, wrapped, err := m.hsm.GenerateWrapped(ctx)
		if err != nil {
			return nil, nil, err
		}
		return m.hsm.WrappedSigner(public, wrapped), wrapped, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	plain, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	defer clear(plain)
	s := &sealedSigner{hsm: m.hsm, public: &key.PublicKey}
	generation := m.hsm.Generation("")
	err = s.withKey(ctx, generation, func(k *seal.Key, associated []byte) error {
		s.sealed, err = k.Seal(keys.Mark(generation), associated, plain)
		return err
	})
	return s, s.sealed, err
}

// caSigner returns the signer for a CA key in its stored form. After a migration to another HSM, that form can differ
// from the one that newCAKey would choose.
func (m *Manager) caSigner(public any, stored []byte) (crypto.Signer, error) {
	key, ok := public.(*ecdsa.PublicKey)
	if !ok {
		return nil, errors.New("the cluster CA certificate does not have an ECDSA key")
	}
	if keys.AuthorityWrapped(stored) {
		return m.hsm.WrappedSigner(key, stored), nil
	}
	return &sealedSigner{m.hsm, key, stored}, nil
}

// sealedSigner signs with a P-256 key that is encrypted under an HSM-derived key. It decrypts the key for each
// signature, so it works only while the HSM is available.
type sealedSigner struct {
	hsm    *hsm.Token
	public *ecdsa.PublicKey
	sealed []byte
}

func (s *sealedSigner) Public() crypto.PublicKey { return s.public }

func (s *sealedSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	generation, sealed := keys.SealedUnder(s.sealed)
	err = s.withKey(context.Background(), generation, func(k *seal.Key, associated []byte) error {
		plain, err := k.Open(nil, associated, sealed)
		if err != nil {
			return fmt.Errorf("cannot decrypt the cluster CA key: it is corrupt or was encrypted by an HSM with "+
				"different keys: %w", err)
		}
		defer clear(plain)
		parsed, err := x509.ParsePKCS8PrivateKey(plain)
		if err != nil {
			return err
		}
		key, ok := parsed.(*ecdsa.PrivateKey)
		if !ok {
			return errors.New("the cluster CA key is not an ECDSA key")
		}
		signature, err = key.Sign(random, digest, opts)
		return err
	})
	return signature, err
}

// withKey derives the key that encrypts the CA key and passes it to the "use" callback. The associated data for that
// encryption is the CA's public key.
func (s *sealedSigner) withKey(
	ctx context.Context, generation uint32, use func(k *seal.Key, associated []byte) error,
) error {
	associated, err := x509.MarshalPKIXPublicKey(s.public)
	if err != nil {
		return err
	}
	derived, err := derive.Key(ctx, s.hsm, generation, derive.Authority)
	if err != nil {
		return err
	}
	defer derived.Destroy()
	k, err := seal.New(derived)
	if err != nil {
		return err
	}
	return use(k, associated)
}

package hsm

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/hsm/internal/p11"
)

// errKeyMismatch means that a key in the HSM differs from the original or does not match its public key.
var errKeyMismatch = errors.New("the key in the HSM does not match the original key")

func (t *Token) verifySigner(s *session, k *keyKind, pub crypto.PublicKey, h pkcs11.ObjectHandle) error {
	digest := sha256.Sum256([]byte("cryptoserve/kcv"))
	for _, use := range k.uses() {
		mechanism, input := use.signingInput(hashes[algs.SHA256], digest[:])
		signature, err := t.module.Sign(s.handle, mechanism, h, input)
		if err != nil {
			return err
		}
		if use.verify(pub, hashes[algs.SHA256], digest[:], signature) != nil {
			return errBadSignature
		}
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

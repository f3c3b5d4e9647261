package hsm

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"encoding/asn1"
	"fmt"
	"io"
	"math/big"

	"cryptoserve/engine/crypto/algs"
)

// GenerateWrapped is like GenerateKey, but generates a P-256 key pair for the appliance's own use. blob is the wrapped
// private key, which can be passed to WrappedSigner on any HSM with the same wrapping key.
func (t *Token) GenerateWrapped(ctx context.Context) (pub *ecdsa.PublicKey, blob []byte, err error) {
	const op = "hsm.GenerateWrapped"
	if err := t.checkWraps(op); err != nil {
		return nil, nil, err
	}
	key, blob, err := t.generateKind(ctx, op, "", keyKindsByName[algs.ECDSAP256])
	if err != nil {
		return nil, nil, err
	}
	return key.(*ecdsa.PublicKey), blob, nil
}

// WrappedSigner returns a signer for a key pair from GenerateWrapped. It behaves like NodeSigner and remains valid
// across HSM outages. If blob is corrupt or does not match pub, Sign fails.
func (t *Token) WrappedSigner(pub *ecdsa.PublicKey, blob []byte) crypto.Signer {
	return &wrappedSigner{t, pub, append([]byte(nil), blob...)}
}

type wrappedSigner struct {
	t    *Token
	pub  *ecdsa.PublicKey
	blob []byte
}

func (w *wrappedSigner) Public() crypto.PublicKey { return w.pub }

func (w *wrappedSigner) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	const op = "hsm.WrappedSigner"
	digest, err = leftmost(op, digest, opts)
	if err != nil {
		return nil, err
	}
	k := keyKindsByName[algs.ECDSAP256]
	raw, err := w.t.sign(context.Background(), op, k, w.blob, k.digestSigning(hashes[algs.SHA256], digest),
		func(*cachedKey) (crypto.PublicKey, error) { return w.pub, nil })
	if err != nil {
		return nil, err
	}
	return p256.derSignature(raw)
}

// derSignature converts a fixed-length r || s signature (PKCS#11 v2.40 mechanisms, section 2.3.1) to ASN.1 DER.
func (c *curve) derSignature(raw []byte) ([]byte, error) {
	if len(raw) != 2*c.bytes {
		return nil, fmt.Errorf("the HSM returned a %d-byte signature, expected %d", len(raw), 2*c.bytes)
	}
	r, s := new(big.Int).SetBytes(raw[:c.bytes]), new(big.Int).SetBytes(raw[c.bytes:])
	return asn1.Marshal(struct{ R, S *big.Int }{r, s})
}

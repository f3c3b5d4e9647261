package hsm

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// NodeSigner returns a signer for the node's ECDSA P-256 key. The signer remains valid across HSM outages.
//
// Public returns an *ecdsa.PublicKey, or nil if no keys are loaded. Sign takes a SHA-256, SHA-384 or SHA-512 digest and
// returns an ASN.1 DER signature (RFC 3279 section 2.2.3). It waits at most Config.Wait for a session and ignores its
// rand argument, because the HSM has its own random number generator.
func (t *Token) NodeSigner() crypto.Signer { return nodeSigner{t} }

type nodeSigner struct{ t *Token }

func (n nodeSigner) Public() crypto.PublicKey {
	keys := n.t.keys.Load()
	if keys == nil {
		return nil
	}
	return keys.identity.node
}

func (n nodeSigner) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	const op = "hsm.NodeSigner"
	digest, err = leftmost(op, digest, opts)
	if err != nil {
		return nil, err
	}
	err = n.t.do(context.Background(), op, func(s *session) error {
		keys, err := n.t.loadedKeys(op)
		if err != nil {
			return err
		}
		signature, err = n.t.signNode(s, keys.node, keys.identity.node, digest)
		return err
	})
	return signature, err
}

// signNode signs a 32-byte digest with a node key and verifies the signature.
func (t *Token) signNode(s *session, private pkcs11.ObjectHandle, pub *ecdsa.PublicKey, digest []byte) ([]byte, error) {
	raw, err := t.module.Sign(s.handle, p11.Mechanism{Type: pkcs11.CKM_ECDSA}, private, digest)
	if err != nil {
		return nil, err
	}
	signature, err := p256.derSignature(raw)
	if err != nil {
		return nil, err
	}
	if err := checkSignature(pub, digest, signature); err != nil {
		return nil, err
	}
	return signature, nil
}

// checkSignature verifies a signature before it is released, because a faulty signature can leak the private key.
func checkSignature(pub *ecdsa.PublicKey, digest, signature []byte) error {
	if !ecdsa.VerifyASN1(pub, digest, signature) {
		return errBadSignature
	}
	return nil
}

// leftmost truncates a digest to the 32 bytes that ECDSA P-256 uses (FIPS 186-5 section 6.4.1 step 2).
func leftmost(op string, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	switch h := opts.HashFunc(); h {
	case crypto.SHA256, crypto.SHA384, crypto.SHA512:
		if len(digest) != h.Size() {
			return nil, fault.New(fault.Malformed, op, fmt.Sprintf("a %v digest must be %d bytes", h, h.Size()))
		}
		return digest[:sha256.Size], nil
	default:
		return nil, fault.New(fault.AlgorithmDisallowed, op, "this key signs only SHA-256, SHA-384 and SHA-512 digests")
	}
}

var errBadSignature = fault.New(fault.Internal, "hsm.sign", "the HSM produced an invalid signature")

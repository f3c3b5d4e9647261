package checkpoint

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// Signer signs a log's checkpoints with two keys, one in memory and one in the HSM. It is safe for concurrent use;
// calls are serialized.
type Signer struct {
	origin    string
	memory    note.Signer
	hsm       note.Signer
	keys      []string
	verifiers []note.Verifier
	lock      chan struct{}
}

// NewSigner returns a signer for the log with the given origin. It takes an in-memory Ed25519 key and an ECDSA P-256
// key, which is typically in an HSM. The ECDSA key must sign a SHA-256 digest and return an ASN.1 signature.
func NewSigner(origin string, memory ed25519.PrivateKey, hsmKey crypto.Signer) (*Signer, error) {
	if !validName(origin) {
		return nil, fmt.Errorf("origin %q must not be empty or contain spaces or plus signs; check the cluster "+
			"and node names", origin)
	}
	if len(memory) != ed25519.PrivateKeySize {
		return nil, errors.New("the in-memory key is not an Ed25519 key")
	}
	public, ok := hsmKey.Public().(*ecdsa.PublicKey)
	if !ok || public.Curve != elliptic.P256() {
		return nil, errors.New("the HSM key is not an ECDSA P-256 key")
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("marshal HSM public key: %w", err)
	}
	// Unlike other key IDs, the ID of an ECDSA key is derived from the public key alone, without the key name
	// (c2sp.org/signed-note, section "Signature types").
	sum := sha256.Sum256(der)
	id := binary.BigEndian.Uint32(sum[:])
	publicInMemory := memory.Public().(ed25519.PublicKey)
	inMemory, err := note.NewSigner(secretPrefix + vkey(origin, keyID(origin, typeEd25519, publicInMemory), typeEd25519, memory.Seed()))
	if err != nil {
		return nil, fmt.Errorf("in-memory key: %w", err)
	}
	s := &Signer{
		origin: origin, memory: inMemory, hsm: &hsmSigner{origin: origin, id: id, key: hsmKey},
		keys: []string{
			vkey(origin, inMemory.KeyHash(), typeEd25519, publicInMemory),
			vkey(origin, id, typeECDSA, der),
		},
		lock: make(chan struct{}, 1),
	}
	for _, key := range s.keys {
		v, err := NewVerifier(key)
		if err != nil {
			return nil, err
		}
		s.verifiers = append(s.verifiers, v)
	}
	return s, nil
}

// Origin returns the name of the log.
func (s *Signer) Origin() string { return s.origin }

// Keys returns the verifier keys: first the in-memory key, then the HSM key.
func (s *Signer) Keys() []string { return append([]string(nil), s.keys...) }

// Sign returns a checkpoint of tree, signed with both the in-memory key and the HSM key. If ctx is canceled, Sign
// returns immediately. The HSM call itself cannot be canceled, so the next call to Sign waits until it has finished.
func (s *Signer) Sign(ctx context.Context, tree tlog.Tree) ([]byte, error) {
	select {
	case s.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("sign checkpoint: the HSM has not responded to the previous request: %w", ctx.Err())
	}
	type result struct {
		signed []byte
		err    error
	}
	done := make(chan result, 1)
	go func() {
		defer func() { <-s.lock }()
		signed, err := s.sign(tree)
		done <- result{signed, err}
	}()
	select {
	case r := <-done:
		return r.signed, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("sign checkpoint: the HSM did not respond: %w", ctx.Err())
	}
}

func (s *Signer) sign(tree tlog.Tree) ([]byte, error) {
	text := Checkpoint{Origin: s.origin, Tree: tree}.text()
	signed, err := note.Sign(&note.Note{Text: text}, s.memory, s.hsm)
	if err != nil {
		return nil, fmt.Errorf("sign checkpoint: %w", err)
	}
	// Verify before publishing, because a verifier that knows both keys rejects the checkpoint if either signature is
	// invalid.
	if _, err := Open(signed, s.verifiers...); err != nil {
		return nil, fmt.Errorf("sign checkpoint: the HSM returned an invalid signature: %w", err)
	}
	return signed, nil
}

// hsmSigner creates type 0x02 note signatures with a crypto.Signer.
type hsmSigner struct {
	origin string
	id     uint32
	key    crypto.Signer
}

func (s *hsmSigner) Name() string    { return s.origin }
func (s *hsmSigner) KeyHash() uint32 { return s.id }

func (s *hsmSigner) Sign(text []byte) ([]byte, error) {
	sum := sha256.Sum256(text)
	signature, err := s.key.Sign(rand.Reader, sum[:], crypto.SHA256)
	if err != nil {
		return nil, fmt.Errorf("sign with HSM key: %w", err)
	}
	return signature, nil
}

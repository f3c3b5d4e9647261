package keyops

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
)

// EncapsulateResult is a shared secret, and the ciphertext from which the key's owner recovers it.
type EncapsulateResult struct {
	Ciphertext   []byte
	SharedSecret []byte // 32 bytes
	KeyID        string
	Algorithm    string
	Warnings     []string
}

// Encapsulate generates a shared secret for the active version of a named key (FIPS 203 section 7.2).
func (s *Service) Encapsulate(ctx context.Context, c *usecase.Call, key string) (EncapsulateResult, error) {
	r := c.Begin(rbac.Encapsulate)
	r.Resource = key
	var out EncapsulateResult
	err := s.keyUse.ProtectWithKey(ctx, c, &r, rbac.Encapsulate, key, keys.PurposeKEM,
		func(ctx context.Context, p *keyuse.Plan, row algs.Row, warnings []string) error {
			clear(out.SharedSecret)
			ciphertext, shared, err := kem.Encapsulate(row.Name, p.Active.Public)
			if err != nil {
				return fault.Wrap(fault.Internal, "engine.kem", "", err)
			}
			out = EncapsulateResult{
				Ciphertext: ciphertext, SharedSecret: shared, KeyID: p.Active.ID, Algorithm: string(row.Name),
				Warnings: warnings,
			}
			r.Out = len(ciphertext)
			r.Fingerprints = usecase.Releasing(ciphertext)
			return nil
		})
	if err != nil {
		clear(out.SharedSecret)
		return EncapsulateResult{}, err
	}
	return out, nil
}

// Decapsulate returns the shared secret of a ciphertext. A ciphertext for another key gives a random-looking secret,
// not an error (FIPS 203 section 6.3).
func (s *Service) Decapsulate(
	ctx context.Context, c *usecase.Call, use keyuse.VersionRef, ciphertext []byte,
) (keyuse.SecretResult, error) {
	r := c.Begin(rbac.Decapsulate)
	r.In = len(ciphertext)
	r.Fingerprints = usecase.Releasing(ciphertext)
	return s.keyUse.ProcessWithVersion(ctx, c, &r, rbac.Decapsulate, use, keys.PurposeKEM,
		func(ctx context.Context, v *keys.Version, _ algs.Row) ([]byte, error) {
			if len(v.Wrapped) != 0 {
				shared, err := s.hsm.Decapsulate(ctx, v.Algorithm, v.Wrapped, ciphertext)
				return shared.Reveal(), err
			}
			private, err := s.keyring.DecryptionKey(ctx, v)
			if err != nil {
				return nil, err
			}
			defer private.Release()
			return private.Key.Decapsulate(ciphertext)
		})
}

// AgreeRequest describes a key agreement with a peer.
type AgreeRequest struct {
	keyuse.VersionRef

	Peer    []byte // the peer's public key: 32 bytes for X25519, else an uncompressed point
	PeerPEM string // alternatively, a PEM SubjectPublicKeyInfo
	Salt    []byte
	Info    []byte
	Bytes   int // length of the derived key; 0 means 32
}

// maxAgreedKeyBytes is the maximum length in bytes of a key derived by Agree, and of the salt and info parameters.
const maxAgreedKeyBytes = 1024

// Agree performs key agreement between a named key and a peer, and derives a key from the shared secret with
// HKDF-SHA256 (RFC 5869; SP 800-56C section 5). The raw shared secret never leaves the engine.
func (s *Service) Agree(ctx context.Context, c *usecase.Call, in *AgreeRequest) (keyuse.SecretResult, error) {
	r := c.Begin(rbac.Agree)
	r.In = len(in.Peer)
	n := in.Bytes
	if n == 0 {
		n = 32
	}
	return s.keyUse.ProcessWithVersion(ctx, c, &r, rbac.Agree, in.VersionRef, keys.PurposeAgree,
		func(ctx context.Context, v *keys.Version, row algs.Row) ([]byte, error) {
			if n < 16 || n > maxAgreedKeyBytes {
				return nil, fault.BadField("bytes", "must be between 16 and 1024")
			}
			if len(in.Salt) > maxAgreedKeyBytes || len(in.Info) > maxAgreedKeyBytes {
				return nil, fault.BadField("info", "info and salt must be at most 1024 bytes each")
			}
			peer, err := in.peer(row)
			if err != nil {
				return nil, err
			}
			shared, err := s.agree(ctx, v, peer)
			if err != nil {
				return nil, err
			}
			defer clear(shared)
			key, err := hkdf.Key(sha256.New, shared, in.Salt, string(in.Info), n)
			if err != nil {
				return nil, fault.Wrap(fault.Internal, "engine.agree", "", err)
			}
			return key, nil
		})
}

// peer parses and validates the peer's public key.
func (in *AgreeRequest) peer(row algs.Row) ([]byte, error) {
	peer := in.Peer
	switch {
	case len(in.Peer) != 0 && in.PeerPEM != "":
		return nil, fault.BadField("peer_public_key", "must not be combined with peer_public_key_pem")
	case in.PeerPEM != "":
		text, err := certfile.PublicKeyPEM([]byte(in.PeerPEM))
		if err != nil {
			return nil, fault.BadField("peer_public_key_pem", "must be a valid public key for "+string(row.Name)+
				certfile.Hint([]byte(in.PeerPEM), certfile.PublicKeyContent))
		}
		if peer, err = keyenc.ParsePEM(row.Name, []byte(text)); err != nil {
			return nil, fault.BadField("peer_public_key_pem", "must be a valid public key for "+string(row.Name))
		}
	}
	if err := kem.CheckPublic(row.Name, peer); err != nil {
		if f := certfile.Detect(peer); f != nil {
			return nil, fault.BadField("peer_public_key", "must be a raw public key, but is "+f.Name+
				"; send a public key file as peer_public_key_pem")
		}
		return nil, fault.BadField("peer_public_key", "must be a valid public key for "+string(row.Name))
	}
	return peer, nil
}

// agree computes the raw shared secret, in the HSM if the key is HSM-protected.
func (s *Service) agree(ctx context.Context, v *keys.Version, peer []byte) ([]byte, error) {
	if len(v.Wrapped) != 0 {
		shared, err := s.hsm.Agree(ctx, v.Algorithm, v.Wrapped, peer)
		if err != nil {
			return nil, err
		}
		return shared.Reveal(), nil
	}
	private, err := s.keyring.DecryptionKey(ctx, v)
	if err != nil {
		return nil, err
	}
	defer private.Release()
	return private.Key.Agree(peer)
}

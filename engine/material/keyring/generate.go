package keyring

import (
	"cmp"
	"context"
	"crypto/rand"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/fipsgate"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// NewKeyID returns a random ID for a key version in a context.
func NewKeyID(context string) string {
	var id [8]byte
	rand.Read(id[:])
	return keys.NewID(context, id)
}

// GenerateKeyPair generates a key pair for v, encrypts the private key for storage and verifies that it can be
// decrypted again.
func (s *Service) GenerateKeyPair(
	ctx context.Context, v *keys.Version, generate func(algs.Name) (public, private []byte, err error),
) error {
	end, err := s.awaitGeneration(ctx, v.Algorithm)
	if err != nil {
		return err
	}
	defer end()
	public, private, err := generate(v.Algorithm)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.version", "", err)
	}
	defer clear(private)
	return s.SealKeyPair(ctx, v, public, private)
}

// SealKeyPair stores a key in v. If v.WithHMACKey is set, it also generates and stores the version's HMAC key.
func (s *Service) SealKeyPair(ctx context.Context, v *keys.Version, public, private []byte) error {
	var hmacKey []byte
	if v.WithHMACKey {
		var err error
		if hmacKey, err = s.hsm.Random(ctx, keys.HMACKeyBytes); err != nil {
			return err
		}
		defer clear(hmacKey)
	}
	v.Public = public
	return derive.SealMaterial(ctx, s.hsm, v, private, hmacKey)
}

// GenerateKeyMaterial generates the key of a version. For an HSM-protected key, the caller must hold the turn from
// usecase.Base.HSMKeygen.
func (s *Service) GenerateKeyMaterial(ctx context.Context, o *keys.NamedKey, v *keys.Version) error {
	return s.GenerateKeyWith(ctx, o, v, s.hsm.GenerateKey)
}

// GenerateKeyWith is like GenerateKeyMaterial, but calls generate in place of HSM.GenerateKey.
func (s *Service) GenerateKeyWith(ctx context.Context, o *keys.NamedKey, v *keys.Version,
	generate func(ctx context.Context, tenant string, name algs.Name) (public, blob []byte, err error),
) error {
	row, ok := algs.Lookup(o.Algorithm)
	if !ok {
		return fault.New(fault.AlgorithmDisallowed, "engine.key", "this node does not support the key's algorithm")
	}
	if err := s.fips.Check(fipsgate.ProtectedBy(row, o.Protection), algs.Protect); err != nil {
		return err
	}
	if o.Protection == keys.HSM {
		public, blob, err := generate(ctx, o.Tenant, row.Name)
		if err != nil {
			return err
		}
		v.Wrapped = blob
		return SetHSMPublicKey(v, row, public)
	}
	return s.GenerateHostKey(ctx, v, s.TransitPropertiesOf(o).KeyBytes)
}

// GenerateHostKey generates the key of a host-protected version. If macBytes is not 0, it overrides the size of a MAC
// key.
func (s *Service) GenerateHostKey(ctx context.Context, v *keys.Version, macBytes uint16) error {
	row, _ := algs.Lookup(v.Algorithm)
	switch row.Class {
	case algs.ClassSignature:
		return s.GenerateKeyPair(ctx, v, signature.Generate)
	case algs.ClassMAC:
		key, err := s.hsm.Random(ctx, int(cmp.Or(macBytes, row.KeyBits/8)))
		if err != nil {
			return err
		}
		defer clear(key)
		return s.SealKeyPair(ctx, v, nil, key)
	default:
		return s.GenerateKeyPair(ctx, v, kem.Generate)
	}
}

// SetHSMPublicKey stores the public key of an HSM-protected key pair in v. It does nothing for a secret key.
func SetHSMPublicKey(v *keys.Version, row algs.Row, spki []byte) error {
	if row.Class == algs.ClassMAC || row.Class == algs.ClassAEAD {
		return nil
	}
	public, err := keyenc.ParseSPKI(row.Name, spki)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.key", "", err)
	}
	v.Public = public
	return nil
}

// TransitPropertiesOf returns the transit properties of a named key. They are zero for a native key.
func (s *Service) TransitPropertiesOf(o *keys.NamedKey) entity.TransitKey {
	c := s.store.View().Tenant(o.Tenant).Context(o.Context)
	if c == nil {
		return entity.TransitKey{}
	}
	return keyref.TransitKey{Context: c, NamedKey: o}.Properties()
}

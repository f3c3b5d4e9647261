package engine

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/crypto/keywrap"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secret"
)

// setHSMPublicKey gives a version the public key of an HSM-protected key pair. A secret key has none.
func setHSMPublicKey(v *keys.Version, row algs.Row, spki []byte) error {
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

// importPairBits is the strength of a pair that receives wrapped keys on a node.
const importPairBits = 3072

// generateImportPair gives an import a pair whose private half is sealed.
func (e *Engine) generateImportPair(ctx context.Context, i *keys.Import) error {
	private, err := rsa.GenerateKey(rand.Reader, importPairBits)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.import", "", err)
	}
	if i.Public, err = x509.MarshalPKIXPublicKey(&private.PublicKey); err != nil {
		return fault.Wrap(fault.Internal, "engine.import", "", err)
	}
	i.Hash = algs.SHA256
	der := x509.MarshalPKCS1PrivateKey(private)
	defer clear(der)
	i.Sealed, err = derive.Seal(ctx, e.hsm, derive.Owner{Tenant: i.Tenant, KeyID: i.ID, Version: 1, Algorithm: importAlgorithm}, der)
	return err
}

// importAlgorithm names the private half of an import's pair where it is sealed.
const importAlgorithm = "RSA"

// maxWrappedKeyBytes is the longest wrapped key.
const maxWrappedKeyBytes = 16 << 10

// unwrapImported returns a key that came wrapped for a pair on this node.
func (e *Engine) unwrapImported(ctx context.Context, pair *keys.Import, wrapped []byte) (secret.Bytes, error) {
	der, err := derive.Unseal(ctx, e.hsm, derive.Owner{Tenant: pair.Tenant, KeyID: pair.ID, Version: 1, Algorithm: importAlgorithm}, pair.Sealed)
	if err != nil {
		return secret.Bytes{}, err
	}
	defer der.Destroy()
	private, err := x509.ParsePKCS1PrivateKey(der.Reveal())
	if err != nil {
		return secret.Bytes{}, fault.Wrap(fault.Internal, "engine.import", "", err)
	}
	key, err := keywrap.Unwrap(private, pair.Hash, wrapped, maxWrappedKeyBytes)
	if err != nil {
		return secret.Bytes{}, err
	}
	return secret.New(key), nil
}

// importIntoHSM gives a version a key that is unwrapped inside the HSM only.
func (e *Engine) importIntoHSM(ctx context.Context, row algs.Row, v *keys.Version, pair *keys.Import, in ImportRequest) error {
	if len(in.Wrapped) > maxWrappedKeyBytes {
		return fault.BadField("wrapped_key", "is too long")
	}
	var public []byte
	if in.Public != "" {
		block, rest := pem.Decode([]byte(in.Public))
		if block == nil || block.Type != "PUBLIC KEY" || len(rest) != 0 {
			return fault.BadField("public_key", "is not one PEM block PUBLIC KEY")
		}
		var err error
		if public, v.Hash, err = signature.PlainRSA(block.Bytes); err == nil {
			err = e.checkHashRestriction(v)
		}
		if err != nil {
			return err
		}
	}
	spki, blob, err := e.hsm.ImportWrapped(ctx, v.Tenant, pair.Wrapped, row.Name, in.Wrapped, public)
	if err != nil {
		return err
	}
	v.Wrapped = blob
	return setHSMPublicKey(v, row, spki)
}

package keyring

import (
	"context"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/sensitive"
)

// HSM is the engine's interface to the HSM. Its methods return fault.HSMUnavailable while the HSM is unavailable.
type HSM interface {
	// ExpandWith returns n bytes (1 to 8160) of HKDF-Expand-SHA256 output (RFC 5869 section 2.3), computed in the HSM.
	// The PRK is the master key with the given generation number.
	//
	// Generation returns the generation number of the master key that protects a tenant's new keys. If tenant is empty,
	// it returns the number of the cluster's master key. Methods that take a tenant wrap their results under that
	// master key.
	ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error)
	Generation(tenant string) uint32
	Held() []uint32 // master key generations in the HSM, newest first
	// Random returns n bytes from the HSM's random number generator.
	Random(ctx context.Context, n int) ([]byte, error)
	// Supports returns an error if the HSM cannot generate and use keys for an algorithm.
	Supports(name algs.Name) error
	// GenerateKey generates a key in the HSM. It returns the public key (DER SubjectPublicKeyInfo, nil for a secret
	// key) and a wrapped key blob that only this cluster's HSMs can unwrap. The methods below take such blobs.
	GenerateKey(ctx context.Context, tenant string, name algs.Name) (public, blob []byte, err error)
	// SignDigest signs a digest. It returns r || s for ECDSA and the raw signature for RSA.
	SignDigest(ctx context.Context, name algs.Name, blob, public []byte, hash algs.Name, padding signature.Padding,
		digest []byte) ([]byte, error)
	// SignMessage signs a whole message with Ed25519 or ML-DSA. It rejects options that it cannot honor.
	SignMessage(ctx context.Context, name algs.Name, blob, public, message []byte, o signature.Options) ([]byte, error)
	// Decapsulate returns the shared secret in an ML-KEM ciphertext.
	Decapsulate(ctx context.Context, name algs.Name, blob, ciphertext []byte) (sensitive.Bytes, error)
	// Agree returns the raw shared secret for a peer's public key, given as an uncompressed point.
	Agree(ctx context.Context, name algs.Name, blob, peer []byte) (sensitive.Bytes, error)
	DecryptOAEP(ctx context.Context, name algs.Name, blob, ciphertext, label []byte) ([]byte, error)
	// EncryptGCM returns nonce (12 bytes) || ciphertext || tag (16 bytes).
	EncryptGCM(ctx context.Context, blob, plaintext, associated []byte) ([]byte, error)
	DecryptGCM(ctx context.Context, blob, sealed, associated []byte) ([]byte, error)
	MAC(ctx context.Context, name algs.Name, blob, message []byte) ([]byte, error)
	// ImportPair generates an RSA key pair for importing wrapped keys (PKCS#11 v3.0 CKM_RSA_AES_KEY_WRAP) and returns
	// the OAEP hash to use with it. ImportWrapped takes a key that was wrapped with that pair's public key and returns
	// it as a key blob like those from GenerateKey.
	ImportPair(ctx context.Context, tenant string) (public, blob []byte, hash algs.Name, err error)
	ImportWrapped(ctx context.Context, tenant string, pair []byte, name algs.Name, wrapped, public []byte) (spki, blob []byte, err error)
	// These methods handle master secrets imported from upstream CryptoServe. UnwrapLegacy converts a wrapped secret
	// into a key blob without leaving an object in the HSM. KeepLegacy stores the secret as the PKCS#11 token object
	// cs-legacy-<number>. LegacyExpand is like ExpandWith, but its PRK is the imported secret, taken from the token
	// object or from the blob.
	UnwrapLegacy(ctx context.Context, tenant string, pair, wrapped []byte) (blob, kcv []byte, err error)
	KeepLegacy(ctx context.Context, number uint32, kcv, pair, wrapped []byte) error
	LegacyExpand(ctx context.Context, number uint32, blob, kcv, info []byte, n int) (sensitive.Bytes, error)
	// DropLegacy deletes the object that KeepLegacy created. A missing object is not an error.
	DropLegacy(ctx context.Context, number uint32, kcv []byte) error
	// DownSince reports whether the HSM is unresponsive, and since when. It does not call the HSM.
	DownSince() (since time.Time, down bool)
}

const defaultHSMCalls = 6

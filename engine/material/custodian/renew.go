package custodian

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" // #nosec G505 -- some HSMs support OAEP only with SHA-1; OAEP does not need collision resistance
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
)

// Rewrap decrypts the master and wrapping keys of the previous ceremony with its recovery key, and stores them in
// next.Keys, wrapped under the recovery key of next. It authenticates each copy with the first master key, so that a
// node whose HSM cannot wrap keys can verify where the copies came from.
//
// The plaintext keys pass through this process's memory, so Rewrap must run only on an offline host.
func Rewrap(ctx context.Context, previous *entity.Custodians, key *rsa.PrivateKey, next *entity.Custodians) error {
	parsed, err := x509.ParsePKIXPublicKey(next.PublicKey)
	public, ok := parsed.(*rsa.PublicKey)
	if err != nil || !ok {
		return errors.New("the new recovery key is not an RSA key")
	}
	first := previous.Wrapped(1)
	if first == nil {
		return errors.New("the backup contains no keys wrapped for custodians; use another backup")
	}
	master, err := decryptKey(key, first, first.Master)
	if err != nil {
		return corruptCopy(1)
	}
	defer clear(master)
	var list []entity.CustodianKeys
	for _, k := range previous.Keys {
		if k.Generation > 1 {
			proof, err := derive.CustodianProof(ctx, hostMaster(master), k.Generation, previous.ProofInput(&k)...)
			if err != nil || !hmac.Equal(proof, k.Proof) {
				return corruptCopy(k.Generation)
			}
		}
		if k.Transfer, err = rewrapTransfer(key, &k.Transfer, public); err != nil {
			return corruptCopy(k.Generation)
		}
		list = append(list, k)
	}
	next.Keys = list // the proof of generation 1 covers all copies
	for i := range next.Keys {
		k := &next.Keys[i]
		if k.Proof, err = derive.CustodianProof(ctx, hostMaster(master), k.Generation, next.ProofInput(k)...); err != nil {
			return err
		}
	}
	return nil
}

func corruptCopy(generation uint32) error {
	return fmt.Errorf("master key generation %d in this backup is corrupt or was modified; use another backup", generation)
}

// rewrapTransfer re-encrypts the keys in t under another RSA key, and verifies the master key's check value.
func rewrapTransfer(from *rsa.PrivateKey, t *entity.KeyTransfer, to *rsa.PublicKey) (entity.KeyTransfer, error) {
	next := *t
	next.OAEP = string(algs.SHA256)
	for _, wrapped := range []*[]byte{&next.Master, &next.WrapPrivate, &next.WrapSecret} {
		if wrapped != &next.Master && t.MasterOnly() {
			continue
		}
		value, err := decryptKey(from, t, *wrapped)
		if err != nil {
			return next, err
		}
		*wrapped, err = rsa.EncryptOAEP(sha256.New(), rand.Reader, to, value, nil)
		if wrapped == &next.Master && !bytes.Equal(masterCheckValue(value), t.Check.Master) {
			err = errors.New("wrong check value")
		}
		if clear(value); err != nil {
			return next, err
		}
	}
	return next, nil
}

func decryptKey(key *rsa.PrivateKey, t *entity.KeyTransfer, wrapped []byte) ([]byte, error) {
	if t.OAEP == string(algs.SHA256) {
		return rsa.DecryptOAEP(sha256.New(), nil, key, wrapped, nil)
	}
	return rsa.DecryptOAEP(sha1.New(), nil, key, wrapped, nil) // #nosec G401 -- see the import
}

// masterCheckValue returns the first 8 bytes of HMAC-SHA256(master, "cryptoserve/kcv"), as an HSM computes them.
func masterCheckValue(master []byte) []byte {
	mac := hmac.New(sha256.New, master)
	mac.Write([]byte("cryptoserve/kcv"))
	return mac.Sum(nil)[:8]
}

// hostMaster implements derive.HSM with the first master key in host memory.
type hostMaster []byte

func (m hostMaster) ExpandWith(_ context.Context, _ uint32, info []byte, n int) (sensitive.Bytes, error) {
	key, err := hkdf.Expand(sha256.New, []byte(m), string(info), n)
	return sensitive.New(key), err
}

func (hostMaster) Generation(string) uint32 { return 1 }
func (hostMaster) Held() []uint32           { return []uint32{1} }

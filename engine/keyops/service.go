// Package keyops implements the operations with named keys (signatures, MACs, encryption and key agreement), and those
// that need no stored key (hashes, key derivation and password hashes).
package keyops

import (
	"cryptoserve/engine/encryption"
	"cryptoserve/engine/hsmkeys"
	"cryptoserve/engine/internal/fipsgate"
	"cryptoserve/engine/keyring"
	"cryptoserve/engine/keyuse"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	Encryption *encryption.Service
	HSMKeys    *hsmkeys.Service
	FIPS       *fipsgate.Gate
	Keyring    *keyring.Service
	KeyUse     *keyuse.Service
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base       *usecase.Base
	store      usecase.Store
	admission  *usecase.Admission
	hsm        keyring.HSM
	encryption *encryption.Service
	hsmKeys    *hsmkeys.Service
	fips       *fipsgate.Gate
	keyring    *keyring.Service
	keyUse     *keyuse.Service
}

// New returns a Service.
func New(base *usecase.Base, d Deps) *Service {
	return &Service{
		base: base, store: base.Store, admission: usecase.NewAdmission(base), hsm: d.Keyring.HSM(),
		encryption: d.Encryption, hsmKeys: d.HSMKeys, fips: d.FIPS, keyring: d.Keyring, keyUse: d.KeyUse,
	}
}

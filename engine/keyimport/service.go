// Package keyimport implements the import of wrapped keys, and the import and destruction of the master keys of
// upstream CryptoServe (legacy keys).
package keyimport

import (
	"log/slog"
	"time"

	"cryptoserve/engine/internal/fipsgate"
	"cryptoserve/engine/keyring"
	"cryptoserve/engine/keyversions"
	"cryptoserve/engine/namedkeys"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	FIPS        *fipsgate.Gate
	Keyring     *keyring.Service
	KeyVersions *keyversions.Service
	NamedKeys   *namedkeys.Service
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base        *usecase.Base
	store       usecase.Store
	log         *slog.Logger
	now         func() time.Time
	admission   *usecase.Admission
	hsm         keyring.HSM
	fips        *fipsgate.Gate
	keyring     *keyring.Service
	keyVersions *keyversions.Service
	namedKeys   *namedkeys.Service

	// droppedLegacy holds the numbers of the destroyed upstream CryptoServe master keys that this node has already
	// deleted from its HSM.
	droppedLegacy map[uint32]bool
}

// New returns a Service.
func New(base *usecase.Base, d Deps) *Service {
	return &Service{
		base: base, store: base.Store, log: base.Log, now: base.Now, admission: usecase.NewAdmission(base),
		hsm: d.Keyring.HSM(), fips: d.FIPS, keyring: d.Keyring, keyVersions: d.KeyVersions, namedKeys: d.NamedKeys,
		droppedLegacy: map[uint32]bool{},
	}
}

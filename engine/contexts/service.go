// Package contexts implements the use cases that create, read, change, rotate and delete encryption contexts.
package contexts

import (
	"time"

	"cryptoserve/engine/internal/fipsgate"
	"cryptoserve/engine/keyring"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	FIPS    *fipsgate.Gate
	Keyring *keyring.Service
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base      *usecase.Base
	store     usecase.Store
	now       func() time.Time
	admission *usecase.Admission
	hsm       keyring.HSM
	fips      *fipsgate.Gate
	keyring   *keyring.Service
}

// New returns a Service.
func New(base *usecase.Base, d Deps) *Service {
	return &Service{
		base: base, store: base.Store, now: base.Now, admission: usecase.NewAdmission(base), hsm: d.Keyring.HSM(),
		fips: d.FIPS, keyring: d.Keyring,
	}
}

// Package encryption implements the use cases that encrypt, decrypt and rewrap with a context's key: single messages,
// batches, streams, data keys and message keys. Start with Service.Encrypt. Other APIs share its checks through a
// Scheme.
package encryption

import (
	"log/slog"
	"time"

	"cryptoserve/engine/contexts"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/internal/fipsgate"
	"cryptoserve/engine/keyring"
	"cryptoserve/engine/keyuse"
	"cryptoserve/engine/namedkeys"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	Contexts  *contexts.Service
	FIPS      *fipsgate.Gate
	Keyring   *keyring.Service
	KeyUse    *keyuse.Service
	NamedKeys *namedkeys.Service
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base      *usecase.Base
	store     usecase.Store
	log       *slog.Logger
	now       func() time.Time
	admission *usecase.Admission
	hsm       keyring.HSM
	contexts  *contexts.Service
	fips      *fipsgate.Gate
	keyring   *keyring.Service
	keyUse    *keyuse.Service
	namedKeys *namedkeys.Service

	budgets messageBudgets
	decoys  map[algs.Name]decapsulator
}

// New returns a Service.
func New(base *usecase.Base, d Deps) (*Service, error) {
	decoys, err := newDecoys(d.FIPS.Policy)
	return &Service{
		base: base, store: base.Store, log: base.Log, now: base.Now, admission: usecase.NewAdmission(base),
		hsm: d.Keyring.HSM(), contexts: d.Contexts, fips: d.FIPS, keyring: d.Keyring, keyUse: d.KeyUse,
		namedKeys: d.NamedKeys,
		decoys:    decoys,
	}, err
}

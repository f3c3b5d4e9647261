// Package periodic runs the periodic tasks: due rotations and destructions, re-encryption under a new master key, and
// cache maintenance.
package periodic

import (
	"log/slog"
	"time"

	"cryptoserve/engine/authn"
	"cryptoserve/engine/backups"
	"cryptoserve/engine/contexts"
	"cryptoserve/engine/hsmkeys"
	"cryptoserve/engine/incidents"
	"cryptoserve/engine/keyimport"
	"cryptoserve/engine/keyring"
	"cryptoserve/engine/keyuse"
	"cryptoserve/engine/namedkeys"
	"cryptoserve/engine/tenants"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	Authn     *authn.Service
	Backups   *backups.Service
	Contexts  *contexts.Service
	HSMKeys   *hsmkeys.Service
	Imports   *keyimport.Service
	Incidents *incidents.Service
	Keyring   *keyring.Service
	KeyUse    *keyuse.Service
	NamedKeys *namedkeys.Service
	Tenants   *tenants.Service
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base      *usecase.Base
	store     usecase.Store
	log       *slog.Logger
	now       func() time.Time
	hsm       keyring.HSM
	authn     *authn.Service
	backups   *backups.Service
	contexts  *contexts.Service
	hsmKeys   *hsmkeys.Service
	imports   *keyimport.Service
	incidents *incidents.Service
	keyring   *keyring.Service
	keyUse    *keyuse.Service
	namedKeys *namedkeys.Service
	tenants   *tenants.Service

	tasks taskState
}

// New returns a Service.
func New(base *usecase.Base, d Deps) *Service {
	return &Service{
		base: base, store: base.Store, log: base.Log, now: base.Now, hsm: d.Keyring.HSM(), authn: d.Authn,
		backups: d.Backups, contexts: d.Contexts, hsmKeys: d.HSMKeys, imports: d.Imports, keyring: d.Keyring,
		keyUse: d.KeyUse, namedKeys: d.NamedKeys, tenants: d.Tenants,
		incidents: d.Incidents,
		tasks:     taskState{retryAt: map[string]time.Time{}},
	}
}

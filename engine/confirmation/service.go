// Package confirmation previews the effects of destructive operations and approval requests, checks the plans that
// users confirm, and lists the decisions that await a user.
package confirmation

import (
	"time"

	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/keyring"
	"cryptoserve/engine/namedkeys"
	"cryptoserve/engine/nodes"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	Audit     *auditquery.Service
	Keyring   *keyring.Service
	NamedKeys *namedkeys.Service
	Nodes     *nodes.Service
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base      *usecase.Base
	store     usecase.Store
	now       func() time.Time
	audit     *auditquery.Service
	keyring   *keyring.Service
	namedKeys *namedkeys.Service
	nodes     *nodes.Service
}

// New returns a Service.
func New(base *usecase.Base, d Deps) *Service {
	return &Service{
		base: base, store: base.Store, now: base.Now, audit: d.Audit, keyring: d.Keyring, namedKeys: d.NamedKeys,
		nodes: d.Nodes,
	}
}

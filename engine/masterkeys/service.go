// Package masterkeys implements the rotation, distribution and retirement of master keys, and their escrow for key
// custodians.
package masterkeys

import (
	"log/slog"
	"time"

	"cryptoserve/engine/backups"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/nodes"
	"cryptoserve/engine/usecase"
)

// Deps holds the parts of the engine that the service uses. All are required.
type Deps struct {
	Backups *backups.Service
	Nodes   *nodes.Service
	HSM     derive.HSM
}

// Service implements the package's operations. It is safe for concurrent use.
type Service struct {
	base    *usecase.Base
	store   usecase.Store
	log     *slog.Logger
	now     func() time.Time
	backups *backups.Service
	nodes   *nodes.Service
	hsm     derive.HSM

	masters masterKeyState
}

// New returns a Service.
func New(base *usecase.Base, d Deps) *Service {
	return &Service{
		base: base, store: base.Store, log: base.Log, now: base.Now, backups: d.Backups, nodes: d.Nodes, hsm: d.HSM,
	}
}

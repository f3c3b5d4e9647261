// Package unattended declares what appliance.RunUnattended and the author of its Plan exchange, so that neither imports
// the other. Nothing here may give access to the HSM.
package unattended

import (
	"context"
	"log/slog"
	"net/http"

	"cryptoserve/api/server/auth"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/usecase"
	"cryptoserve/hsm"
)

// ErrMissingMasterKey means that an operation depends on a master key that the node's HSM lacks.
var ErrMissingMasterKey = hsm.ErrNoGeneration

// Plan replaces an operator's input to initial setup. All functions are required.
type Plan struct {
	Config     config.Config                 // for the first start, which saves it in the data directory
	Load       func() (config.Config, error) // for later starts; runs with the data directory locked
	Join       string                        // an invitation code; if empty, the first start creates a cluster
	AdoptToken bool                          // a new cluster uses the keys of the existing PKCS#11 token
	Owner      string                        // the first user of a new cluster, who gets no credential
	PortOffset int                           // added to the ports in the cluster settings
	Seeds      bool                          // the node fails readiness probes until Ready has returned
	Temporary  bool                          // the data directory's name is random, so the node prints it

	// CheckDirectory runs before a later start opens the HSM. An error stops the node.
	CheckDirectory func(*datadir.Identity) error
	// Populate adds records to a new cluster. The call function acts as the appliance in the initial tenant.
	Populate func(ctx context.Context, e *engine.Engine, call func() *usecase.Call) error
	// Ready runs at every start, once the node can serve and before it reports so. An error stops the node.
	Ready func(context.Context, *Node) error
	// PeerLog wraps the logger of each component that contacts other nodes.
	PeerLog func(*slog.Logger) *slog.Logger
}

// Node is the part of a serving node that Plan.Ready may use.
type Node struct {
	Dir         datadir.Dir
	Joined      bool   // another node created the cluster
	TenantName  string // of the initial tenant
	Address     string // of the API listener
	KMIPAddress string // empty if KMIP is disabled
	ServiceURL  string
	CA          []byte // PEM certificate of the API's CA

	Engine      *engine.Engine
	View        func() usecase.View
	Issuer      *auth.Issuer
	Verifier    *auth.Verifier
	SetPassword func(context.Context, command.SetPassword) error // commits and audits the change
	Log         *slog.Logger

	API http.Handler // serves requests in process
	// AliasToken makes this process treat one opaque token as another. Both are given by their hashes.
	AliasToken func(alias, stored [32]byte)
}

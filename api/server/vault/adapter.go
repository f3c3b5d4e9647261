package vault

import (
	"crypto/x509"
	"slices"
	"time"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
)

// Authenticator verifies the credentials that a login presents. auth.Verifier implements it.
type Authenticator interface {
	SecretID(secretID string) (*rbac.Subject, error)
	VerifyWorkload(token, role string) (*auth.Workload, error)
	Certificate(certificate *x509.Certificate) (*rbac.Subject, error)
}

// Config configures an Adapter. All fields are required.
type Config struct {
	Engine *engine.Engine
	Auth   Authenticator
	// TransitMounts lists the paths under which transit is served, without leading or trailing slashes. All mounts
	// show the same keys.
	TransitMounts []string
	Status        func() Status
	Now           func() time.Time
	// KeyTimeout limits the creation of a key by an encrypt request, whose route has no timeout.
	KeyTimeout time.Duration
	// Development accepts requests to enable a mount that exists, with which test suites begin.
	Development bool
}

// Adapter holds the route table. It is safe for concurrent use.
type Adapter struct {
	Config
	routes []*Route
}

// New returns an Adapter.
func New(c Config) *Adapter {
	a := &Adapter{Config: c}
	for _, r := range slices.Concat(
		transitRoutes(),
		statusRoutes(),
		authRoutes(),
		mountRoutes(c.Development),
		kvRoutes(),
		unversionedRoutes(),
		capabilityRoutes(),
		unsupportedRoutes(), // last, because its patterns are the least specific
	) {
		a.add(r)
	}
	return a
}

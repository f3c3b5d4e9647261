// Package iam implements identity and access management: users, logins and sessions, invitations, applications and
// their tokens, tenants and their settings, and approvals.
package iam

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/usecase"
)

// maxPollers is the maximum number of sessions or device logins that each rate limiter tracks.
const maxPollers = 100_000

// Manager implements the package's use cases. It is safe for concurrent use.
type Manager struct {
	base  *usecase.Base
	store usecase.Store
	log   *slog.Logger
	now   func() time.Time
	hsm   derive.HSM
	fips  algs.Mode
	// clientCA is nil if the node cannot issue client certificates.
	clientCA      ClientCA
	createDefault CreateDefaultContext
	// deletionMinimum is the minimum waiting period before a tenant is deleted. A negative value removes the minimum.
	deletionMinimum time.Duration
	// Rate limiters for application registrations, session activity updates, device login polls and token logins.
	registrations *limit.Buckets[string]
	touches       *limit.Buckets[[32]byte]
	devicePolls   *limit.Buckets[[32]byte]
	tokenLogins   *limit.Buckets[string]
	tokens        *tokenCache
	verify        VerifyPassword
	// decoy is a dummy password hash. A login checks the password against it if the user is unknown or has no usable
	// hash, so that the response time does not reveal those cases.
	decoy       string
	directories atomic.Pointer[[]*DirectoryProvider]
	// missingSince maps a tenant and the issuer of its directory users to when this node, as the leader, first found no
	// provider for them.
	missingSince sync.Map
}

// New returns a Manager that derives its keys in hsm. If verify is nil, password.Verify is used.
func New(
	base *usecase.Base, hsm derive.HSM, fips algs.Mode, deletionMinimum time.Duration, verify VerifyPassword,
	clientCA ClientCA, createDefault CreateDefaultContext,
) *Manager {
	if verify == nil {
		verify = password.Verify
	}
	return &Manager{
		base: base, store: base.Store, log: base.Log, now: base.Now, hsm: hsm, fips: fips,
		deletionMinimum: deletionMinimum, verify: verify, clientCA: clientCA, createDefault: createDefault,
		registrations: limit.NewBuckets[string](maxRegistrationKeys), touches: limit.NewBuckets[[32]byte](maxPollers),
		devicePolls: limit.NewBuckets[[32]byte](maxPollers), decoy: password.Decoy(fips.Choose(algs.Argon2id)),
		tokenLogins: limit.NewBuckets[string](maxPollers), tokens: newTokenCache(),
	}
}

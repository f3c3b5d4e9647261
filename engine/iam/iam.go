// Package iam has the use cases with people and their programs: users, sessions and sign-in, invitations, applications and their
// tokens, tenants with their settings, and approvals.
package iam

import (
	"log/slog"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/usecase"
)

// maxPollers is how many sessions and sign-ins without a browser the limits remember.
const maxPollers = 100_000

// Manager carries out these use cases. Goroutines may share it.
type Manager struct {
	base  *usecase.Base
	store usecase.Store
	log   *slog.Logger
	now   func() time.Time
	hsm   derive.HSM
	fips  algs.Mode
	// deletionMinimum is the least waiting period before a tenant is deleted; negative is none.
	deletionMinimum time.Duration
	// registrations bounds how often a user registers applications, touches how often the use of a session is recorded,
	// devicePolls how often a program asks for its sign-in.
	registrations *limit.Buckets[string]
	touches       *limit.Buckets[[32]byte]
	devicePolls   *limit.Buckets[[32]byte]
	verify        VerifyPassword
	// decoy is compared instead of a missing password, at the same cost.
	decoy string
}

// New returns People whose keys are derived by a token. verify compares passwords; nil is password.Verify.
func New(
	base *usecase.Base, hsm derive.HSM, fips algs.Mode, deletionMinimum time.Duration, verify VerifyPassword,
) *Manager {
	if verify == nil {
		verify = password.Verify
	}
	return &Manager{
		base: base, store: base.Store, log: base.Log, now: base.Now, hsm: hsm, fips: fips,
		deletionMinimum: deletionMinimum, verify: verify,
		registrations: limit.NewBuckets[string](maxRegistrationKeys), touches: limit.NewBuckets[[32]byte](maxPollers),
		devicePolls: limit.NewBuckets[[32]byte](maxPollers), decoy: password.Decoy(fips.Choose(algs.Argon2id)),
	}
}

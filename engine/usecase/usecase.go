// Package usecase is what every use case begins and ends with: it authorizes the subject, charges limits, makes sure that the records
// are new enough, has changes applied with the right checked again, and writes the audit record before anything is answered.
package usecase

import (
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/clock"
)

// Base carries out these steps. The types with use cases share one, and so may goroutines.
type Base struct {
	Store Store
	Log   *slog.Logger
	Now   func() time.Time
	// Guard checks Now for irreversible operations. Nil trusts it.
	Guard *clock.Guard
	// RelyingParty is the DNS name that passkeys are made for. Empty means that this node takes none, and requires none.
	RelyingParty string

	audit      AuditLog
	limits     *limits
	throttles  throttles
	rotations  *KeyedLock // of users, by context or key
	background sync.WaitGroup
	userAgents userAgentCache
	since3     atomic.Bool // see Since3
}

// New returns a Base.
func New(store Store, audit AuditLog, log *slog.Logger, now func() time.Time, relyingParty string) *Base {
	return &Base{Store: store, Log: log, Now: now, RelyingParty: relyingParty, audit: audit, limits: newLimits(),
		throttles: newThrottles(), rotations: NewKeyedLock()}
}

// Clock returns the time for starting a waiting period or deciding that one is over.
func (b *Base) Clock() clock.Reading {
	if b.Guard == nil {
		return clock.Exact(b.Now())
	}
	return b.Guard.Read()
}

// RandomID returns 8 random bytes in hex.
func RandomID() string {
	var b [8]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// InBackground runs a write whose result no caller needs.
func (b *Base) InBackground(write func()) { b.background.Go(write) }

// WaitBackground waits for the writes of InBackground.
func (b *Base) WaitBackground() { b.background.Wait() }

// Since3 reports whether rules hold that came with version 3 of the commands. No cluster goes back, so the records are
// read until they do.
func (b *Base) Since3() bool {
	if !b.since3.Load() && b.Store.View().Cluster().Since3() {
		b.since3.Store(true)
	}
	return b.since3.Load()
}

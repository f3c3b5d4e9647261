package hsm

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/hsm/profile"
)

// Token is a logged-in connection to a PKCS#11 token. It is safe for concurrent use.
type Token struct {
	cfg     Config
	module  *profiledModule
	process *subprocess.Client // PKCS#11 helper process; nil with InProcess
	pool    *pool
	specs   []keySpec // this node's persistent keys
	// healthTimeout is how long an idle HSM may stay silent, and how long recovery waits for running calls.
	healthTimeout  time.Duration
	deletesMarkers atomic.Bool // see tryMarker

	// A goroutine must hold at least one session to read these fields, and all sessions to write them.
	slot        uint
	attached    bool          // the module is initialized
	recoveredAt time.Time     // time of the last recovery
	backOff     time.Duration // delay before the next reconnection attempt

	mechanisms atomic.Pointer[map[uint]bool] // supported mechanisms
	serial     atomic.Pointer[string]        // see Serial

	ring   *keyring
	keys   atomic.Pointer[keySet] // nil before Provision or Load
	health atomic.Pointer[health]
	keygen keygenState

	stalled atomic.Bool // see Stalled

	nextCheck atomic.Uint32 // selects the key generation that the next health check verifies

	weakness atomic.Pointer[attributeProblem] // see Weakness

	joinKeys  joinKeyState
	refreshes refreshLimit
	known     knownGenerations

	stats usageStats // for metrics

	trials   sync.Map                 // algs.Name of a trial's key to its trialResult; absent until first tested
	trialRun atomic.Pointer[trialRun] // nil unless Supports is running a trial

	wake      chan struct{} // signals Run to start recovery
	closing   chan struct{} // closed by Close
	closeOnce sync.Once
}

// Open connects to the HSM and logs in. If the PIN is wrong, it returns an error wrapping ErrPIN after one attempt, and
// this process never retries that PIN. The Token has no keys until Provision or Load is called, and recovers from
// outages only while Run is running.
func Open(ctx context.Context, c Config) (*Token, error) {
	const op = "hsm.Open"
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, "", err)
	}
	return open(c)
}

func open(c Config) (*Token, error) {
	c.PIN = lockedCopy(c.PIN)
	t := &Token{
		cfg:     c,
		ring:    newKeyring(c.UnwrappedKeys),
		keygen:  keygenState{turn: make(chan struct{}, 1), objects: make(chan struct{}, 1)},
		wake:    make(chan struct{}, 1),
		closing: make(chan struct{}),
	}
	t.joinKeys.wake = make(chan struct{}, 1)
	t.health.Store(&health{changed: make(chan struct{})})
	t.cfg.Blocked = t.BlockedWithin
	m, process, err := t.cfg.loadModule(t.markDown)
	if err != nil {
		c.PIN.Destroy()
		return nil, err
	}
	m = watchedModule{m, t}
	conn, err := connect(m, &t.cfg, 0)
	if err != nil {
		c.PIN.Destroy()
		return nil, err
	}
	t.module = &profiledModule{Module: m, profile: conn.profile, tag: t.cfg.tag, testKeys: t.cfg.testKeys}
	t.process = process
	t.cfg.Profile, t.cfg.Sessions = conn.profile, len(conn.sessions)-reservedSessions
	// Later logins require the same label, so that the PIN is not sent to another token that has taken over the slot.
	if t.cfg.TokenLabel == "" {
		t.cfg.TokenLabel = conn.label
	}
	t.cfg.VerifyPIN = false
	t.specs = t.cfg.specs(conn.profile)
	t.applyTimeouts(conn.profile)
	t.pool = newPool(t.cfg.Sessions)
	t.attach(conn)
	t.pool.fill(conn.sessions)
	return t, nil
}

// applyTimeouts sets the timeouts that depend on the profile, which may be unknown until the module is loaded.
func (t *Token) applyTimeouts(p *Profile) {
	limit := cmp.Or(t.cfg.Limit, p.CallTimeout)
	t.healthTimeout = cmp.Or(max(t.cfg.Wait, limit), defaultCallTimeout)
	t.cfg.Wait = cmp.Or(t.cfg.Wait, max(limit, defaultWait))
	t.healthTimeout = max(t.healthTimeout, t.cfg.Wait)
	t.keygen.timeout = cmp.Or(p.KeygenTimeout, profile.MaxKeygenTimeout)
	if t.process != nil {
		t.process.SetTimeout(cmp.Or(limit, defaultCallTimeout))
		t.process.SetKeygenTimeout(t.keygen.timeout)
	}
}

// Profile returns the module profile in use.
func (t *Token) Profile() Profile { return *t.module.profile }

// Label returns the label of the PKCS#11 token.
func (t *Token) Label() string { return t.cfg.TokenLabel }

// Sessions returns the maximum number of concurrent HSM calls.
func (t *Token) Sessions() int { return t.cfg.Sessions }

// Close waits for running calls, finalizes the module, which logs out, and zeroizes the PIN. If ctx is canceled first,
// the module stays initialized, because finalizing it during a call can crash the process; Close can then be called
// again. After Close, every operation fails with ErrClosed and another Token may be opened.
func (t *Token) Close(ctx context.Context) error {
	const op = "hsm.Close"
	t.closeOnce.Do(func() {
		t.markClosed()
		close(t.closing)
		t.StopKeygen()
	})
	return t.exclusively(ctx, op, func([]*session) error {
		err := t.detach()
		t.cfg.PIN.Destroy()
		return toFault(op, err)
	})
}

func (t *Token) attach(c *connection) {
	t.slot, t.attached = c.slot, true
	t.mechanisms.Store(&c.mechanisms)
	t.serial.Store(&c.serial)
}

// detach finalizes the module, which invalidates all session and key handles. The caller must hold every session.
func (t *Token) detach() error {
	t.ring.reset()
	t.joinKeys.hidden = nil
	if !t.attached {
		return nil
	}
	t.attached = false
	return finalizeQuietly(t.module)
}

// reconnect reinitializes the module, logs in and gives every session a new handle. The caller must hold every session.
// On failure, the module is left finalized.
func (t *Token) reconnect(all []*session) error {
	if err := t.detach(); err != nil {
		return err
	}
	if _, err := t.reloadPIN(); err != nil {
		t.cfg.Log.Warn("failed to reread the HSM PIN; using the previous one", "token", t.cfg.TokenLabel, "error", err)
	}
	conn, err := connect(t.module, &t.cfg, len(all))
	if err != nil {
		return err
	}
	t.attach(conn)
	for i, s := range all {
		s.handle = conn.sessions[i]
	}
	return nil
}

// loadedKeys returns the loaded keys, or an error if there are none.
func (t *Token) loadedKeys(op string) (*keySet, error) {
	if k := t.keys.Load(); k != nil {
		return k, nil
	}
	return nil, fault.Wrap(fault.Unavailable, op, "the HSM keys are not loaded", ErrNotProvisioned)
}

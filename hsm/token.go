package hsm

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/subprocess"
)

// Token is an open token. Goroutines may share it.
type Token struct {
	cfg     Config
	module  *profiledModule
	process *subprocess.Client // of the module; nil if that is this one
	pool    *pool
	specs   []keySpec // the keys of this node's token

	// Whoever holds a session may read these, whoever holds all of them may change them.
	slot        uint
	attached    bool          // the module is initialised
	recoveredAt time.Time     // when it was last brought back
	backOff     time.Duration // before it is started again, if it did not work for long

	mechanisms atomic.Pointer[map[uint]bool] // that the token has

	ring   *keyring
	keys   atomic.Pointer[keySet] // nil before Provision or Load
	health atomic.Pointer[health]
	keygen chan struct{} // holds one value while no key is being made

	nextCheck atomic.Uint32 // position in the cycle of generations that the health check verifies

	stats usageStats // what it has done, for metrics

	oaep atomic.Pointer[oaepSupport] // whether RSA-OAEP with SHA-256 works; nil before somebody asked

	wake      chan struct{} // has a value when Run should look at the health
	closing   chan struct{} // closed by Close
	closeOnce sync.Once
}

// Open connects to the token and logs in. A wrong PIN is one clear error with ErrPIN in its chain, after exactly one try, and
// the same PIN is not tried again in this process. The Token holds no keys before Provision or Load, and recovers only while Run
// runs.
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
		keygen:  make(chan struct{}, 1),
		wake:    make(chan struct{}, 1),
		closing: make(chan struct{}),
	}
	t.keygen <- struct{}{}
	t.health.Store(&health{changed: make(chan struct{})})
	m, process, err := t.cfg.loadModule(t.markDown)
	if err != nil {
		c.PIN.Destroy()
		return nil, err
	}
	conn, err := connect(m, &t.cfg, 0)
	if err != nil {
		c.PIN.Destroy()
		return nil, err
	}
	t.module, t.process = &profiledModule{m, conn.profile, t.cfg.tag}, process
	t.cfg.Profile, t.cfg.Sessions = conn.profile, len(conn.sessions)-reservedSessions
	t.specs = t.cfg.specs(conn.profile)
	t.pool = newPool(t.cfg.Sessions)
	t.attach(conn)
	t.pool.fill(conn.sessions)
	return t, nil
}

// Profile returns the profile of the token's module.
func (t *Token) Profile() Profile { return *t.module.profile }

// Sessions returns how many calls may run at once.
func (t *Token) Sessions() int { return t.cfg.Sessions }

// Close waits for the calls that run, finalises the module, which logs out, and forgets the PIN. When the context ends
// first the module stays as it is, because finalising it under a running call can crash the process; Close may then be
// called again. After Close every operation fails with ErrClosed, and another Token may be opened.
func (t *Token) Close(ctx context.Context) error {
	const op = "hsm.Close"
	t.closeOnce.Do(func() {
		t.markClosed()
		close(t.closing)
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
}

// detach finalises the module. The caller holds every session; their handles, and those of keys, mean nothing afterwards.
func (t *Token) detach() error {
	t.ring.reset()
	if !t.attached {
		return nil
	}
	t.attached = false
	return finalizeQuietly(t.module)
}

// reconnect finalises the module, initialises it again and logs in, and gives every session a new handle. The caller
// holds all of them. When it fails the module is finalised.
func (t *Token) reconnect(all []*session) error {
	if err := t.detach(); err != nil {
		return err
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

// loadedKeys returns the keys, or a fault when the token has none yet.
func (t *Token) loadedKeys(op string) (*keySet, error) {
	if k := t.keys.Load(); k != nil {
		return k, nil
	}
	return nil, fault.Wrap(fault.Unavailable, op, "the keys of the token are not loaded", ErrNotProvisioned)
}

package hsm

import (
	"context"
	"sync"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/keystore"
)

// storeExtraSessions is the number of sessions that a store needs outside its pool.
const storeExtraSessions = keystore.Sessions

// storeSession is a session of a storeConn.
type storeSession struct {
	mu     sync.Mutex
	handle pkcs11.SessionHandle
	open   bool
}

// fillPool creates the pool from the search session and others that are opened on first use. A separate search session
// could exceed a limit that the HSM does not report, or that the store shares with other applications.
func (c *storeConn) fillPool(size int) {
	c.pool = make(chan *storeSession, size)
	c.pool <- c.search

	for len(c.pool) < size {
		c.pool <- &storeSession{}
	}
}

// withSession runs f when a pooled session is free. f must not use the search session.
func (c *storeConn) withSession(ctx context.Context, f func(pkcs11.SessionHandle) error) error {
	return withPooled(ctx, c.pool, c.limit, func(s *storeSession) error {
		s.mu.Lock()
		defer s.mu.Unlock()

		if !s.open {
			handle, err := c.helper.OpenSession(c.slot, sessionFlags)
			if err != nil {
				return err
			}
			s.handle, s.open = handle, true
		}
		return f(s.handle)
	})
}

// withPooled lends an element of pool to f. Calls queue here and not in the helper process, where the wait would count
// toward the call timeout.
func withPooled[T any](ctx context.Context, pool chan T, wait time.Duration, f func(T) error) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	select {
	case element := <-pool:
		defer func() { pool <- element }()
		return f(element)
	case <-ctx.Done():
		return fault.Wrap(fault.HSMUnavailable, "hsm.Store",
			"the store has no free session; retry later, or raise its sessions setting", ctx.Err())
	}
}

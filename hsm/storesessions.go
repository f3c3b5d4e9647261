package hsm

import (
	"context"
	"sync"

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

// withSession runs f when a pooled session is free. f must not use the search session. Calls queue here and not in the
// helper process, where the wait would count toward the call timeout.
func (c *storeConn) withSession(ctx context.Context, f func(pkcs11.SessionHandle) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.limit)
	defer cancel()

	var s *storeSession
	select {
	case s = <-c.pool:
		defer func() { c.pool <- s }()
	case <-ctx.Done():
		return fault.Wrap(fault.HSMUnavailable, "hsm.Store",
			"the store has no free session; retry later, or raise its sessions setting", ctx.Err())
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.open {
		handle, err := c.helper.OpenSession(c.slot, sessionFlags)
		if err != nil {
			return err
		}
		s.handle = handle
		s.open = true
	}
	return f(s.handle)
}

// findKeyPair looks up a key pair in crypto11's only session. The call timeout does not limit the wait for that session,
// because every key is looked up again after a reconnection.
func (c *storeConn) findKeyPair(ctx context.Context, id, label []byte) (matches int, public []byte, err error) {
	select {
	case c.finder <- struct{}{}:
		defer func() { <-c.finder }()
		return c.helper.FindKeyPair(id, label)
	case <-ctx.Done():
		return 0, nil, fault.Wrap(fault.HSMUnavailable, "hsm.Store",
			"the store is busy with other key lookups; retry later", ctx.Err())
	}
}

package usecase

import (
	"context"
	"sync"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

// pendingWeight is how many times a pending version counts, because other nodes may have as many that this node cannot
// see. Close to the quota, each node therefore commits one creation at a time.
const pendingWeight = 8

// pendingVersions counts the key versions that this node is committing. Its zero value is ready to use.
type pendingVersions struct {
	mu      sync.Mutex
	counts  map[string]int // by tenant, with the total under ""
	settled chan struct{}  // closed when a commit ends; nil if no request waits for that
}

// commitVersions is like Commit for a command that creates n key versions. If it might not fit into the quota together
// with the pending commits, it waits for their outcome, so that no request is rejected while there is room.
func (b *Base) commitVersions(ctx context.Context, c *Call, cmd command.Command, n int) error {
	if n == 0 {
		return b.Commit(ctx, c, cmd)
	}

	for {
		retry, err := b.reserveVersions(c.Subject, n)
		if err != nil {
			return err
		}
		if retry == nil {
			break
		}

		select {
		case <-retry:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "engine.version",
				"the key version quota is nearly full and other keys are being created; retry later", ctx.Err())
		}
	}
	defer b.pending.release(c.Subject.Tenant, n)

	return b.Commit(ctx, c, cmd)
}

// reserveVersions counts n versions as pending, unless it returns an error or a channel that signals when to retry.
func (b *Base) reserveVersions(s *rbac.Subject, n int) (retry <-chan struct{}, err error) {
	p := &b.pending
	p.mu.Lock()
	defer p.mu.Unlock()

	err = b.checkVersionQuota(s, n, p.counts)
	if err == nil {
		p.add(s.Tenant, n)
	}
	if err == nil || len(p.counts) == 0 {
		return nil, err
	}

	if p.settled == nil {
		p.settled = make(chan struct{})
	}
	return p.settled, b.CheckVersionQuota(s, n)
}

func (p *pendingVersions) release(tenant string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.add(tenant, -n)
	if p.settled != nil {
		close(p.settled)
		p.settled = nil
	}
}

func (p *pendingVersions) add(tenant string, n int) {
	if p.counts == nil {
		p.counts = map[string]int{}
	}

	for _, scope := range []string{tenant, ""} {
		p.counts[scope] += n
		if p.counts[scope] == 0 {
			delete(p.counts, scope)
		}
	}
}

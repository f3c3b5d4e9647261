package fence

import (
	"cmp"
	"slices"
	"sync"
)

// maxNodes limits the size of a Collector. It is far above any real cluster size.
const maxNodes = 64

// Collector holds each node's latest lease renewal request until the leader appends the next tick, the log entry that
// renews the leases. The zero value is ready to use, and it is safe for concurrent use.
//
// Callers must add requests only from active members, under their authenticated IDs. A revocation waits for all lease
// holders, so any node that is granted a lease can delay it.
type Collector struct {
	mu     sync.Mutex
	newest map[string]Nonce
}

// Add stores a lease renewal request, replacing the node's previous one. It returns false if there are too many nodes.
func (c *Collector) Add(r Refresh) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.newest[r.Node]; !known && len(c.newest) == maxNodes {
		return false
	}
	if c.newest == nil {
		c.newest = map[string]Nonce{}
	}
	c.newest[r.Node] = r.Nonce
	return true
}

// Take removes and returns the collected renewal requests, sorted by node, for the leader to append to the log. It
// returns nil if there are none. Requests lost because that entry fails to commit need no retry, since nodes keep
// sending new ones.
func (c *Collector) Take() []Refresh {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.newest) == 0 {
		return nil
	}
	all := make([]Refresh, 0, len(c.newest))
	for node, nonce := range c.newest {
		all = append(all, Refresh{node, nonce})
	}
	clear(c.newest)
	slices.SortFunc(all, func(a, b Refresh) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

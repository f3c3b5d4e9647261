package cluster

import (
	"sync"
	"time"
)

// drainRounds is the number of replication rounds after which a failed transfer has left nothing behind.
//
// Raft queues a transfer with the successor's replication goroutine, in a channel with room for one, and leaves it there
// if the transfer times out. A second transfer would block on that channel while Raft rejects all writes, and permanently
// if leadership changes. Before each round, the goroutine had at least an even chance to drain the channel.
const drainRounds = 20

// followerProgress tracks which followers can be the target of a leadership transfer.
type followerProgress struct {
	mu         sync.Mutex
	acceptedAt map[string]time.Time
	draining   map[string]int // the remaining drainRounds
	lastWrites map[string][2]time.Duration
}

func newFollowerProgress() *followerProgress {
	return &followerProgress{
		acceptedAt: map[string]time.Time{}, draining: map[string]int{}, lastWrites: map[string][2]time.Duration{},
	}
}

// accepted records that a follower accepted an AppendEntries request other than a heartbeat. A round ends with a
// request that is not full.
func (p *followerProgress) accepted(follower string, endsRound bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.acceptedAt[follower] = time.Now()
	if endsRound && p.draining[follower] > 0 {
		p.draining[follower]--
	}
}

// stored records how long a follower took to accept a request with entries.
func (p *followerProgress) stored(follower string, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.lastWrites[follower] = [2]time.Duration{p.lastWrites[follower][1], took}
}

// writeTime returns the longer of a follower's last two writes, or the time since it last accepted a request if that is
// longer. Even an idle leader sends a request every commitTimeout.
func (p *followerProgress) writeTime(follower string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	last := p.lastWrites[follower]
	return max(last[0], last[1], time.Since(p.acceptedAt[follower]))
}

func (p *followerProgress) transferFailed(follower string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.draining[follower] = drainRounds
}

// eligible reports whether a follower has accepted a request since the given time, and has no failed transfer queued.
func (p *followerProgress) eligible(follower string, since time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.draining[follower] == 0 && !p.acceptedAt[follower].Before(since)
}

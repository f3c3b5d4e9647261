package testbed

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// FencedStore wraps the real store to simulate a node in a multi-node cluster, with expiring leases and possibly stale
// state. It records the engine's calls.
type FencedStore struct {
	usecase.Store

	Mu    sync.Mutex
	Steps []string // calls received, in order
	// Cut is the number of calls before the lease expires, and CaughtUp is the number before the node catches up and
	// gets a new lease. Negative means never. At the expiry, the rest of the cluster applies edits.
	Cut, CaughtUp int
	Edits         *Edits
	// Down makes all leases and barriers fail. RunsOut is the first clock check that finds the lease expired.
	Down    bool
	Alone   bool // no lease, but barriers succeed
	AtLog   bool // the node catches up on a barrier
	RunsOut int
	Checks  int
	Fenced  time.Duration
	AtLease func(n int) // if set, runs on each lease request, counting from 1
	Leases  int
}

const Never = -1

func NewFencedFixture(t *testing.T) (*Fixture, *FencedStore) {
	t.Helper()
	l := &FencedStore{Cut: Never, CaughtUp: Never}
	w := New(t, func(c *engine.Config) {
		WithCluster(t, c)
		l.Store = c.Store
		c.Store = l
	})
	return w, l
}

// Reset clears the recorded calls and injected failures.
func (l *FencedStore) Reset() {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	l.Alone, l.AtLog, l.AtLease, l.Leases = false, false, nil, 0
	l.Steps, l.Cut, l.CaughtUp, l.Edits, l.Down, l.RunsOut, l.Checks, l.Fenced = nil, Never, Never, nil, false, 0, 0, 0
}

func (l *FencedStore) step(what string) (ended, fresh bool) {
	n := len(l.Steps)
	l.Steps = append(l.Steps, what)
	return l.Cut >= 0 && n >= l.Cut, l.CaughtUp >= 0 && n >= l.CaughtUp
}

func (l *FencedStore) Asked() []string {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	return slices.Clone(l.Steps)
}

const firstLease, secondLease = 1, 2

func (l *FencedStore) Lease() int64 {
	l.Leases++
	if l.AtLease != nil {
		l.AtLease(l.Leases)
	}
	l.Mu.Lock()
	defer l.Mu.Unlock()
	_, fresh := l.step("lease")
	switch {
	case l.Down, l.Alone:
		return 0
	case fresh:
		return secondLease
	default:
		return firstLease
	}
}

func (l *FencedStore) Expired(lease int64) bool {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	ended, _ := l.step("expired")
	l.Checks++
	return l.Down || l.Alone || l.RunsOut > 0 && l.Checks >= l.RunsOut || ended && lease == firstLease
}

func (l *FencedStore) Epoch() uint64 {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	_, fresh := l.step("epoch")
	if fresh {
		return l.Store.Epoch() + 1<<32
	}
	return l.Store.Epoch()
}

func (l *FencedStore) View() usecase.View {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	if _, fresh := l.step("view"); fresh && l.Edits != nil {
		return editedView{l.Store.View(), l.Edits}
	}
	return l.Store.View()
}

func (l *FencedStore) Barrier(ctx context.Context) error {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	l.step("barrier")
	if l.Down {
		return errors.New("the leader is unreachable")
	}
	if l.AtLog {
		l.CaughtUp = len(l.Steps)
	}
	return l.Store.Barrier(ctx)
}

func (l *FencedStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	l.Mu.Lock()
	l.step("propose")
	fenced := l.Fenced
	l.Mu.Unlock()
	out, err := l.Store.Propose(ctx, c)
	out.Fenced = fenced
	return out, err
}

// WithCluster configures peers, key wrapping, and a backup target, as on a node with a cluster port.
func WithCluster(t *testing.T, c *engine.Config) {
	t.Helper()
	known := &FakeNodes{StateDigests: []entity.NodeDigest{{ID: Member(1), Applied: 1, Digest: [32]byte{1}}}}
	known.Set(Member(1))
	c.Nodes.ID, c.Nodes.Raft, c.Nodes.Keys, c.RelyingParty = Member(1), known, &FakeKeyTransfer{}, RelyingParty
	c.Membership.Certificate = func(context.Context, string, nodes.CertificateCall) (nodes.CertificateState, error) {
		return nodes.CertificateState{Checked: &nodes.CertificateChain{Digest: nodes.ClusterCADigest}}, nil
	}
	legacyContextKey, err := backupfile.NewDirectory(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c.Backups.Archive, c.Backups.Targets, c.Backups.Version = &Archive{Store: c.Store.(*SpyStore)}, []backups.BackupTarget{{Name: "local", Storage: legacyContextKey}}, "1.0.0"
}

func OrNil(empty bool, out any) any {
	if empty {
		return nil
	}
	return out
}

package fence

import (
	"testing"
	"time"
)

func TestReleaseIsPermanent(t *testing.T) {
	f, _ := newTestFence()
	grantLease(f, 4)
	held := f.Lease()

	if index := f.Release(); index != 4 || !f.Expired(held) {
		t.Fatalf("got index %d and expired %t, want 4 and true", index, f.Expired(held))
	}

	grantLease(f, 5)
	f.SetSolo(true)
	if f.Lease() != 0 {
		t.Error("a released node obtained a lease")
	}
}

func TestPeerReleased(t *testing.T) {
	tickAt := func(index uint64) func(*Fence) {
		return func(f *Fence) { f.Applied(index, []Refresh{{Node: "b"}}) }
	}

	for _, test := range []struct {
		name  string
		learn func(*Fence)
		waits bool
	}{
		{"its last tick", tickAt(7), false},
		{"a later tick", tickAt(8), true},
		{"an earlier snapshot", func(f *Fence) { f.Restored(7) }, false},
		{"a later snapshot", func(f *Fence) { f.Restored(8) }, true},
	} {
		f, _ := newTestFence()
		test.learn(f)
		running := f.peerDeadlines([]string{"b"})

		f.PeerReleased("b", 7)
		f.Applied(9, nil)
		f.dropExpired(running)

		for _, left := range []map[string]peerDeadline{running, f.peerDeadlines([]string{"b"})} {
			if _, waits := left["b"]; waits != test.waits {
				t.Errorf("%s: waits for the peer: %t, want %t", test.name, waits, test.waits)
			}
		}
	}
}

func TestSlowCommitsRenewTheLease(t *testing.T) {
	const commit = 12 * time.Second
	f, clock := newTestFence()
	f.SetDuration(Lease)

	var sent []Nonce
	for index := range uint64(400) {
		sent = append(sent, f.Refresh())
		clock.advance(RefreshInterval)
		if len(sent) < int(commit/RefreshInterval) {
			continue
		}

		f.Applied(index, []Refresh{{"a", sent[0]}})
		f.Advance(index)
		sent = sent[1:]

		if f.Remaining() != Lease-commit {
			t.Fatalf("tick %d left %v of the lease, want %v", index, f.Remaining(), Lease-commit)
		}
	}
}

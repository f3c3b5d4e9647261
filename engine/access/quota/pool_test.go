package quota

import (
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

func app(name string) *Caller { return &Caller{Subject: name, Creator: "maker of " + name} }

// take takes n for a caller and fails the test if it is refused.
func take(t *testing.T, p *Pool, caller *Caller, n int64) *Hold {
	t.Helper()
	h := new(Hold)
	if err := p.Acquire(h, caller, n); err != nil {
		t.Fatalf("%+v did not get %d: %v", *caller, n, err)
	}
	return h
}

func refused(t *testing.T, p *Pool, caller *Caller, n int64, kind fault.Kind, words string) {
	t.Helper()
	h := new(Hold)
	err := p.Acquire(h, caller, n)
	if h.Acquired() {
		t.Errorf("%+v holds what was refused", *caller)
	}
	if fault.Of(err) != kind || !strings.Contains(err.Error(), words) || fault.RetryAfterOf(err) == 0 {
		t.Errorf("%+v wants %d: %v; want %s with %q", *caller, n, err, kind.Code(), words)
	}
}

// TestInvariant11WhateverTheGreedyHoldThereIsRoomForTheNext checks that capacity remains for the next caller even if
// each earlier caller takes as much as it can.
func TestInvariant11WhateverTheGreedyHoldThereIsRoomForTheNext(t *testing.T) {
	p := NewPool(Resource{Name: "places", Capacity: 1024, Shares: fairShares})
	for i, least := range []int{512, 256, 128, 64} {
		caller, got := &Caller{Network: string(rune('a' + i))}, 0
		for p.Acquire(new(Hold), caller, 1) == nil {
			got++
		}
		if got < least {
			t.Errorf("caller %d got %d, want %d", i, got, least)
		}
	}
	refused(t, p, &Caller{Network: "a"}, 1, fault.RateLimited, "this network address is using 512 of this node's 1024 places")
}

func TestApplicationsShareTheirCreatorsQuota(t *testing.T) {
	p := NewPool(Resource{Name: "places", Capacity: 1000, Shares: fairShares})
	for i := range 100 {
		for caller := (&Caller{Subject: strconv.Itoa(i), Creator: "eve"}); p.Acquire(new(Hold), caller, 10) == nil; {
		}
	}
	if p.Held() < 750 || p.Held() > 800 {
		t.Errorf("a hundred applications of one user hold %d of 1000", p.Held())
	}
	take(t, p, app("another"), 80)
}

// The applications of a sole tenant can use the free capacity.
func TestOthersOfTheSameTenantFindRoom(t *testing.T) {
	p := NewPool(Resource{Name: "places", Capacity: 1000, Shares: fairShares})
	of := func(name string) *Caller { return &Caller{Subject: name, Creator: "admin", Tenant: "only"} }
	for i, least := range []int{300, 150, 75, 35} {
		caller, got := of(strconv.Itoa(i)), 0
		for p.Acquire(new(Hold), caller, 1) == nil {
			got++
		}
		if got < least {
			t.Errorf("application %d got %d, want %d", i, got, least)
		}
	}
	take(t, p, &Caller{Subject: "another", Creator: "other", Tenant: "only"}, 50)
	take(t, p, &Caller{Subject: "foreign", Creator: "she", Tenant: "second"}, 50)
}

// Eviction considers all idle holds in the tenant, not only those of the new caller.
func TestIdleHoldsAreEvictedWithinTenant(t *testing.T) {
	p := NewPool(Resource{Name: "places", Capacity: 1000, Shares: Shares{Tenant: 10}})
	ended := 0
	for range 10 {
		h := &Hold{Evict: func() { ended++ }}
		if err := p.Acquire(h, &Caller{Subject: "greedy", Tenant: "one"}, 10); err != nil {
			break
		}
		h.Idle()
	}
	take(t, p, &Caller{Subject: "next", Tenant: "one"}, 10)
	if ended == 0 {
		t.Error("nothing made room")
	}
}

func TestUnboundedResourceLimitsSingleHold(t *testing.T) {
	h := take(t, NewPool(Spool()), app("a"), 0)
	if err := h.Resize(15 << 30); fault.Of(err) != fault.RateLimited {
		t.Errorf("one stream takes the whole disk: %v", err)
	}
}

func TestReserveIsForPrivilegedCallers(t *testing.T) {
	p := NewPool(Resource{Name: "places", Capacity: 10, Reserved: 2})
	for range 8 {
		take(t, p, app("greedy"), 1)
	}
	refused(t, p, app("other"), 1, fault.Unavailable, "all 10 places on this node are in use")
	take(t, p, &Caller{Subject: "admin", Privileged: true}, 2)
}

func TestHoldResize(t *testing.T) {
	p := NewPool(Resource{Name: "memory", Unit: "bytes", Capacity: 100, Shares: fairShares})
	h := take(t, p, app("a"), 10)
	if err := h.Resize(100); err != nil {
		t.Errorf("the only hold may have everything: %v", err)
	}
	if err := h.Resize(101); fault.Of(err) != fault.Unavailable {
		t.Errorf("more than there is: %v", err)
	}
	if err := h.Resize(40); err != nil || p.Held() != 40 {
		t.Errorf("%v, %d held", err, p.Held())
	}
	refused(t, p, app("a"), 20, fault.RateLimited, "bytes of memory")
	h.Release()
	h.Release()
	if p.Held() != 0 || len(p.accounts) != p.unused {
		t.Errorf("%d are held by %d accounts when nobody holds anything", p.Held(), len(p.accounts)-p.unused)
	}
	if err := p.Acquire(h, app("a"), 1); err != nil {
		t.Errorf("a hold is used again: %v", err)
	}
}

// TestEvictionOrder fills the pool and then adds new callers.
func TestEvictionOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(Resource{Name: "places", Capacity: 5, Preemptive: true})
		var ended []string
		open := func(network, name string) *Hold {
			h := &Hold{Evict: func() { ended = append(ended, name) }}
			if err := p.Acquire(h, &Caller{Network: network}, 1); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			time.Sleep(time.Millisecond)
			return h
		}
		modest := open("modest", "modest")
		modest.Idle()
		works, idles, later := open("greedy", "works"), open("greedy", "idle"), open("greedy", "later idle")
		slow := open("greedy", "slow")
		time.Sleep(time.Millisecond)
		idles.Idle()
		time.Sleep(time.Millisecond)
		later.Idle()
		for _, next := range []string{"1", "2"} {
			open("newcomer "+next, next)
		}
		slow.Waiting()
		time.Sleep(10 * time.Second)
		slow.Transferred(8 * minBytesPerSecond)
		open("newcomer 3", "3")
		works.Working()
		if got := strings.Join(ended, ", "); got != "idle, later idle, slow" {
			t.Errorf("ended: %s", got)
		}
		if err := slow.Resize(2); !errors.Is(err, fault.Unavailable) {
			t.Errorf("a hold that was ended grows: %v", err)
		}
	})
}

func TestTransferringHoldIsNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(Resource{Name: "places", Capacity: 4, Shares: fairShares})
		h := take(t, p, app("a"), 1)
		h.Evict = func() { t.Error("ended") }
		h.Waiting()
		time.Sleep(10 * time.Second)
		h.Transferred(10 * minBytesPerSecond)
		refused(t, p, app("a"), 1, fault.RateLimited, "this caller")
	})
}

// TestConcurrentHolds checks the accounting under the race detector.
func TestConcurrentHolds(t *testing.T) {
	p := NewPool(Resource{Name: "places", Capacity: 50, Shares: fairShares, Preemptive: true})
	var all sync.WaitGroup
	for i := range 16 {
		all.Go(func() {
			h := &Hold{Evict: func() {}}
			for n := range 500 {
				if p.Acquire(h, app(string(rune('a'+i%5))), int64(n%7)) != nil {
					continue
				}
				h.Idle()
				_ = h.Resize(int64(n % 11))
				if p.Held() > 50 {
					t.Error("more is held than there is")
				}
				h.Release()
			}
		})
	}
	all.Wait()
	if p.Held() != 0 || len(p.accounts) != p.unused {
		t.Errorf("%d are held by %d accounts at the end", p.Held(), len(p.accounts)-p.unused)
	}
}

// TestAccountsAreBounded cycles through a million networks.
func TestAccountsAreBounded(t *testing.T) {
	testenv.Sequential(t)
	p := NewPool(Resource{Name: "places", Capacity: 10})
	networks := 1_000_000
	if testenv.Short(t) {
		networks = 10 * maxUnusedAccounts
	}
	for i := range networks {
		take(t, p, &Caller{Network: strconv.Itoa(i)}, 1).Release()
	}
	if len(p.accounts) > maxUnusedAccounts+1 {
		t.Errorf("%d accounts are remembered", len(p.accounts))
	}
}

func TestNetworkOf(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.1": "192.0.2.1", "192.0.2.1:80": "192.0.2.1", "::ffff:192.0.2.1": "192.0.2.1", "2001:db8:1:2:3::4": "2001:db8:1:2::/64",
		"[2001:db8:1:2:3::5]:443": "2001:db8:1:2::/64", "[fe80::1%eth0]:443": "fe80::/64", "pipe": "pipe",
	} {
		if got := NetworkOf(address); got != want {
			t.Errorf("%s counts as %s, want %s", address, got, want)
		}
	}
}

func BenchmarkTakeAndGive(b *testing.B) {
	p := NewPool(RequestMemory())
	caller := &Caller{Subject: "app_shop_0123456789abcdef", Creator: "user_0123456789abcdef", Tenant: "tenant_0123456789abcdef"}
	b.RunParallel(func(pb *testing.PB) {
		h := new(Hold)
		for pb.Next() {
			if err := p.Acquire(h, caller, RequestBytes); err != nil {
				b.Error(err)
			}
			h.Release()
		}
	})
}

package host

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"testing"
)

func TestResolverRemembersAddresses(t *testing.T) {
	const peer, unknown = "peer.test:8444", "unknown.test:8444"
	var outage error
	r := Resolver{File: filepath.Join(t.TempDir(), "addresses")}
	r.Lookup = func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.IPv6Loopback(), netip.MustParseAddr("::ffff:127.0.0.2")}, outage
	}
	expect := func(listed, substitute string, want error) {
		t.Helper()
		if err := r.Refresh(t.Context(), []string{listed, "", ":1"}); !errors.Is(err, want) {
			t.Errorf("Refresh returned %v, want %v", err, want)
		}
		if got := r.Substitute(t.Context(), peer); got != substitute {
			t.Errorf("got %s, want %s", got, substitute)
		}
	}
	expect(peer, peer, nil)
	outage = errors.New("no DNS")
	expect(peer, "127.0.0.2:8444", outage)
	expect(unknown, peer, nil) // a removed peer is forgotten
}

package host

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// lookupWait is how long DNS may take for a name whose addresses are remembered.
const lookupWait = 3 * time.Second

// Resolver falls back to the last known addresses of a hostname, so that a node restarts and finds its peers while DNS
// is down. An outdated address is harmless, because TLS authenticates the peers.
type Resolver struct {
	File string // holds the remembered addresses
	// Lookup replaces net.DefaultResolver.LookupNetIP if it is not nil.
	Lookup func(ctx context.Context, network, name string) ([]netip.Addr, error)
}

func (r Resolver) remembered() (known map[string][]netip.Addr) {
	if raw, err := os.ReadFile(r.File); err != nil || json.Unmarshal(raw, &known) != nil {
		return nil // Refresh writes a new file
	}
	return known
}

// lookup returns the addresses of a name, IPv4 first. If DNS fails, it returns known together with the error.
func (r Resolver) lookup(ctx context.Context, name string, known []netip.Addr) ([]netip.Addr, error) {
	if len(known) > 0 {
		wait := lookupWait
		if end, ok := ctx.Deadline(); ok {
			wait = min(wait, time.Until(end)/2) // leaves time to connect
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	if r.Lookup == nil {
		r.Lookup = net.DefaultResolver.LookupNetIP
	}
	found, err := r.Lookup(ctx, "ip", name)
	if err != nil {
		return known, err
	}
	for i := range found {
		found[i] = found[i].Unmap()
	}
	slices.SortFunc(found, netip.Addr.Compare)
	return slices.Compact(found), nil
}

// Substitute returns host:port unchanged, or with a remembered address if the hostname does not resolve.
func (r Resolver) Substitute(ctx context.Context, address string) string {
	name, port, _ := net.SplitHostPort(address) // the caller reports a malformed address
	if known := r.remembered()[name]; len(known) > 0 {
		if _, err := r.lookup(ctx, name, known); err != nil {
			return net.JoinHostPort(known[0].String(), port)
		}
	}
	return address
}

// Refresh remembers the addresses of the hostnames in a list of host:port, and forgets all others. It returns the
// errors of the names that no longer resolve.
func (r Resolver) Refresh(ctx context.Context, addresses []string) (failed error) {
	before, now := r.remembered(), map[string][]netip.Addr{}
	for _, address := range addresses {
		name, _, _ := net.SplitHostPort(address)
		if _, err := netip.ParseAddr(name); err == nil || name == "" || name == "localhost" || now[name] != nil {
			continue
		}
		if found, err := r.lookup(ctx, name, before[name]); len(found) > 0 {
			now[name], failed = found, errors.Join(failed, err)
		}
	}
	if raw, err := json.Marshal(now); err == nil && !maps.EqualFunc(before, now, slices.Equal) {
		_ = atomicfile.Replace(r.File, raw) // a full disk has its own finding, and the next call retries
	}
	return failed
}

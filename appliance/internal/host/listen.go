package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

// Listen is Resolver.Listen without remembered addresses.
func Listen(ctx context.Context, address string) ([]net.Listener, error) {
	return Resolver{}.Listen(ctx, address)
}

// Listen listens on host:port. For a hostname it listens on every local address that the name resolves to, because a
// client may try any of them.
func (r Resolver) Listen(ctx context.Context, address string) (listeners []net.Listener, err error) {
	if listeners = takeInherited(address); listeners != nil {
		return listeners, nil
	}
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(name); err == nil || name == "" {
		l, err := ListenTCP(ctx, address)
		if err != nil {
			return nil, err
		}
		return []net.Listener{l}, nil
	}
	addresses, err := r.lookup(ctx, name, r.remembered()[name])
	if len(addresses) == 0 {
		return nil, err
	}
	// Retry when the requested port is 0, because the port assigned on the first address may already be in use on the
	// second.
	const attempts = 10
	for attempt := 1; ; attempt++ {
		listeners, err = listenAll(ctx, addresses, port)
		if port != "0" || attempt == attempts || !errors.Is(err, syscall.EADDRINUSE) {
			return listeners, err
		}
	}
}

// listenAll listens on the same port of each address. It skips addresses that are not local, and fails if none is.
func listenAll(ctx context.Context, addresses []netip.Addr, port string) ([]net.Listener, error) {
	var listeners []net.Listener
	var missing error
	for _, a := range addresses {
		l, err := ListenTCP(ctx, net.JoinHostPort(a.String(), port))
		switch {
		case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT):
			missing = err
		case err != nil:
			for _, l := range listeners {
				_ = l.Close() // no connections yet
			}
			return nil, err
		default:
			listeners, port = append(listeners, l), Port(l)
		}
	}
	if len(listeners) == 0 {
		return nil, fmt.Errorf("the hostname does not resolve to any address of this host: %w", missing)
	}
	return listeners, nil
}

// ListenTCP opens a single TCP listener.
func ListenTCP(ctx context.Context, address string) (net.Listener, error) {
	var c net.ListenConfig
	return c.Listen(ctx, "tcp", address)
}

// Port returns the port of a TCP listener.
func Port(l net.Listener) string {
	_, port, _ := net.SplitHostPort(l.Addr().String()) // cannot fail for TCP
	return port
}

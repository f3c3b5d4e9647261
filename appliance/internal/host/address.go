package host

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

// NetworkAddress returns an address at which other hosts can probably reach this one, or the zero value. It is from
// the first connected interface that has one, because the kernel lists network cards before bridges and tunnels.
func NetworkAddress() netip.Addr {
	interfaces, _ := net.Interfaces() // on failure, no address is known

	var fallback netip.Addr
	for _, i := range interfaces {
		address := interfaceAddress(&i)
		if !address.IsValid() || i.Flags&net.FlagRunning == 0 {
			continue
		}
		if i.Flags&net.FlagLoopback == 0 {
			return address
		}
		fallback = address // it may be shared with a load balancer
	}
	return fallback
}

// interfaceAddress returns an interface's first routable address, preferably IPv4, or the zero value.
func interfaceAddress(i *net.Interface) netip.Addr {
	assigned, _ := i.Addrs() // the interface may have been removed
	list := routable(assigned)
	if len(list) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(list, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
}

func routable(assigned []net.Addr) (list []netip.Addr) {
	for _, a := range assigned {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().IsGlobalUnicast() {
			list = append(list, prefix.Addr())
		}
	}
	return list
}

// Addresses lists the routable addresses of this host.
type Addresses struct {
	All []netip.Addr
	// Primary holds NetworkAddress if that is an IPv4 address. Any other could be a virtual address: those follow an
	// interface's own IPv4 address, but may precede its IPv6 address or have an interface to themselves.
	Primary []netip.Addr
}

// ReadAddresses returns the host's addresses, or none if they cannot be read.
func ReadAddresses() (found Addresses) {
	found.All = RoutableAddresses()
	if address := NetworkAddress(); address.Is4() {
		found.Primary = []netip.Addr{address}
	}
	return found
}

// RoutableAddresses returns only Addresses.All, which is much cheaper on a host with many interfaces.
func RoutableAddresses() []netip.Addr {
	assigned, _ := net.InterfaceAddrs() // on failure, no address is known
	return routable(assigned)
}

// HasAddress reports whether this host can listen on an address. That includes a virtual address which another host
// holds, if the kernel allows it with ip_nonlocal_bind. It returns true if it cannot tell.
func HasAddress(address netip.Addr) bool {
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, 0)))
	if err == nil {
		_ = socket.Close() // unused
	}
	return !errors.Is(err, syscall.EADDRNOTAVAIL)
}

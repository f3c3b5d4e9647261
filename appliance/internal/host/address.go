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
	routable := routableAddresses(i)
	if len(routable) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(routable, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
}

func routableAddresses(i *net.Interface) (routable []netip.Addr) {
	assigned, _ := i.Addrs() // the interface may have been removed
	for _, a := range assigned {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().IsGlobalUnicast() {
			routable = append(routable, prefix.Addr())
		}
	}
	return routable
}

// Addresses lists the routable addresses of this host.
type Addresses struct {
	All []netip.Addr
	// Primary holds the first IPv4 and IPv6 address of each interface. It thereby omits a virtual address, which is added
	// later. The loopback interface counts only if no other has an address.
	Primary []netip.Addr
}

// ReadAddresses returns the host's addresses, or none if they cannot be read.
func ReadAddresses() (found Addresses) {
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		routable := routableAddresses(&i)
		found.All = append(found.All, routable...)
		if i.Flags&net.FlagLoopback != 0 {
			continue
		}

		for _, inFamily := range []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6} {
			if first := slices.IndexFunc(routable, inFamily); first >= 0 {
				found.Primary = append(found.Primary, routable[first])
			}
		}
	}

	if len(found.Primary) == 0 && len(found.All) > 0 {
		found.Primary = found.All[:1]
	}
	return found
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

package host

import (
	"net"
	"net/netip"
	"slices"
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

	var routable []netip.Addr
	for _, a := range assigned {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().IsGlobalUnicast() {
			routable = append(routable, prefix.Addr())
		}
	}
	if len(routable) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(routable, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
}

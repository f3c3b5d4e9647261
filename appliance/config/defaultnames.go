package config

import (
	"net/netip"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/host"
)

// Location is what a new node knows about its place in the network. Unknown values are zero.
type Location struct {
	Hostname string
	Reached  netip.Addr // the local address of the setup connection
	Network  netip.Addr // see host.NetworkAddress
}

// Locate returns this host's Location. The argument is zero for a command that uses no setup connection.
func Locate(reached netip.Addr) Location {
	return Location{Hostname: HostName(), Reached: reached, Network: host.NetworkAddress()}
}

// ChooseDefaultNames selects the certificate names of a new node that listens on all addresses and has no names. The
// caller stores DefaultNames in the node's identity. They are kept apart from Names, so that they are neither requested
// from an external CA nor expected in its certificate.
func (c *Config) ChooseDefaultNames(at Location) {
	c.defaultNames = nil
	if len(c.Names) > 0 || !unspecified(hostOf(c.Listen)) {
		return
	}

	// Clients are given the first name. They fail over to the host of the cluster address.
	reached := at.Reached.WithZone("").String()
	peer := hostOf(c.Cluster.AdvertisedAddress(c.Cluster.Listen))
	if at.Reached.IsGlobalUnicast() {
		c.addDefaultNames(reached)
	}
	if !isLocal(peer) {
		c.addDefaultNames(peer)
	}
	if !at.Reached.IsGlobalUnicast() {
		c.addDefaultNames(at.Network.String())
	}
	c.addDefaultNames(localhost, at.Hostname, peer, reached)
}

// addDefaultNames skips duplicates and invalid names, such as the text of an unknown address.
func (c *Config) addDefaultNames(names ...string) {
	for _, name := range names {
		name = strings.TrimSuffix(name, ".")
		if checkServiceHost(name) == nil && !slices.Contains(c.defaultNames, name) {
			c.defaultNames = append(c.defaultNames, name)
		}
	}
}

// DefaultNames returns the result of ChooseDefaultNames, which may be empty. It applies while Names is empty.
func (c *Config) DefaultNames() []string { return slices.Clone(c.defaultNames) }

// DescribeDefaultNames tells the operator of a new node which names were chosen. It returns "" if none were.
func (c *Config) DescribeDefaultNames() string {
	if len(c.defaultNames) == 0 {
		return ""
	}
	return "The API certificate covers " + strings.Join(c.CertificateNames(), ", ") + ". If clients use another " +
		"name or address, as they do through NAT, list all of them under 'names' in the configuration file."
}

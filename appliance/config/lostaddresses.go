package config

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sys/atomicfile"
)

// A configured address that the host lacks may belong to a NAT gateway or a load balancer. It is therefore reported only
// if the node has seen it on this host since the setting last changed.

// ownAddresses is the content of datadir.OwnAddressesFile. It maps a setting's ID to this host's addresses among those
// that the setting has named.
type ownAddresses map[string][]netip.Addr

// addressSetting is a setting that tells other hosts where to connect.
type addressSetting struct {
	key   string
	hosts []string // hostnames and IP addresses
}

func (s addressSetting) id() string { return s.key + "=" + strings.Join(s.hosts, ",") }

// addressSettings omits the settings that cannot lead other hosts to this one.
func (c *Config) addressSettings() (list []addressSetting) {
	add := func(key string, hosts ...string) {
		hosts = slices.DeleteFunc(slices.Clone(hosts), func(name string) bool {
			return unspecified(name) || isLocal(name) || strings.HasPrefix(name, "*")
		})
		if len(hosts) > 0 {
			list = append(list, addressSetting{key, hosts})
		}
	}

	add("listen", hostOf(c.Listen))
	add("kmip.listen", hostOf(c.KMIP.Listen))
	add("cluster.listen", hostOf(c.Cluster.Listen))
	add("cluster.advertise", hostOf(c.Cluster.Advertise))
	switch {
	case isLocal(hostOf(c.Listen)):
	case len(c.Names) > 0:
		add("names", c.usableNames()...)
	default:
		add("names", c.defaultNames...)
	}
	return list
}

// resolveHost returns the addresses of a hostname or an IP address, or none if the lookup fails.
func resolveHost(ctx context.Context, lookup lookupFunc, name string) (list []netip.Addr) {
	if address, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{address.Unmap()}
	}

	found, _ := lookup(ctx, "ip", name) // DNS failures have their own finding
	for _, address := range found {
		list = append(list, address.Unmap())
	}
	return list
}

func (c *Config) readOwnAddresses() (own ownAddresses) {
	raw, err := os.ReadFile(c.Dir().Path(datadir.OwnAddressesFile))
	if err != nil || json.Unmarshal(raw, &own) != nil {
		return nil // RecordOwnAddresses writes a new file
	}
	return own
}

// RecordOwnAddresses stores which of the configured addresses are among the host's, so that AddressWarnings can report
// their loss.
func (c *Config) RecordOwnAddresses(ctx context.Context, assigned host.Addresses) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return c.recordOwnAddresses(ctx, net.DefaultResolver.LookupNetIP, assigned)
}

func (c *Config) recordOwnAddresses(ctx context.Context, lookup lookupFunc, assigned host.Addresses) error {
	before := c.readOwnAddresses()
	now := ownAddresses{}
	for _, s := range c.addressSettings() {
		candidates := assigned.All
		if s.key == "names" { // they may include a virtual address that moves between the nodes
			candidates = assigned.Primary
		}

		own := slices.Clone(before[s.id()])
		for _, name := range s.hosts {
			for _, address := range resolveHost(ctx, lookup, name) {
				if slices.Contains(candidates, address) && !slices.Contains(own, address) {
					own = append(own, address)
				}
			}
		}
		if len(own) > 0 {
			now[s.id()] = own
		}
	}
	if maps.EqualFunc(before, now, slices.Equal) {
		return nil
	}

	raw, err := json.Marshal(now)
	if err != nil {
		return err
	}
	return atomicfile.Replace(c.Dir().Path(datadir.OwnAddressesFile), raw)
}

// lostAddresses reports the settings that lead to a recorded address which the host no longer has.
func (c *Config) lostAddresses(ctx context.Context, lookup lookupFunc, has func(netip.Addr) bool) (list []error) {
	own := c.readOwnAddresses()
	for _, s := range c.addressSettings() {
		lost := slices.DeleteFunc(own[s.id()], has)
		if len(lost) == 0 {
			continue
		}

		for _, name := range s.hosts {
			found := resolveHost(ctx, lookup, name)
			i := slices.IndexFunc(found, func(address netip.Addr) bool { return slices.Contains(lost, address) })
			if i < 0 {
				continue
			}

			what := found[i].String()
			if net.ParseIP(name) == nil {
				what += ", to which " + name + " resolves"
			}
			list = append(list, settingErrorf(s.key, "this host no longer has the address %s; restore the address, or "+
				"name the current one in the configuration file", what))
		}
	}
	return list
}

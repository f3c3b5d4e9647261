package config

import (
	"cmp"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

// ClusterConfig configures the connection to the other nodes.
type ClusterConfig struct {
	// Listen is the host:port of the cluster port, conventionally 8444. If unset, no other node can join.
	Listen string `yaml:"listen"`
	// Advertise is the host:port that other nodes dial. Required if `cluster.listen` is a wildcard address. Default:
	// `cluster.listen`.
	Advertise string `yaml:"advertise"`
	// Name is the node's unique name: at most 64 letters, digits, dots, hyphens and underscores. A change renames the
	// node at its next start. Default: the hostname at the time of setup.
	Name string `yaml:"name"`
	// AddressMap maps the old cluster addresses of other nodes to their new ones. It is needed only if all nodes change
	// their addresses at the same time. See docs/operate/addresses.md.
	AddressMap map[string]string `yaml:"address_map,omitempty"`
}

const MaxNodeName = 64

func (c *ClusterConfig) problems() []error {
	var problems []error
	bad := func(key, format string, args ...any) {
		problems = append(problems, settingErrorf(key, format, args...))
	}
	if c.Listen == "" {
		if c.Advertise != "" {
			bad("cluster.advertise", "requires cluster.listen")
		}
		return problems
	}
	host, _, err := net.SplitHostPort(c.Listen)
	switch {
	case err != nil:
		bad("cluster.listen", "%q is not host:port", c.Listen)
	case c.Advertise == "" && unspecified(host):
		bad("cluster.advertise", "is required when cluster.listen is a wildcard address")
	}
	if c.Advertise != "" {
		if host, port, err := net.SplitHostPort(c.Advertise); err != nil || unspecified(host) || port == "" ||
			port == "0" {
			bad("cluster.advertise", "%q is not host:port", c.Advertise)
		}
	}
	if len(c.Name) > MaxNodeName {
		bad("cluster.name", "must be at most %d characters", MaxNodeName)
	}
	for _, old := range slices.Sorted(maps.Keys(c.AddressMap)) {
		switch moved := c.AddressMap[old]; {
		case !entity.ValidNodeAddress(old) || !entity.ValidNodeAddress(moved) || unspecified(hostOf(moved)):
			bad("cluster.address_map", "%q and %q must both be host:port", old, moved)
		case moved != old && c.AddressMap[moved] != "":
			bad("cluster.address_map", "%s is both an old and a new address; move the nodes to unused addresses", moved)
		}
	}
	return problems
}

// unusableValues reports the values that the cluster would not record for this node.
func (c *ClusterConfig) unusableValues() (problems []error) {
	if c.Name != "" && !entity.ValidNodeName(c.Name) && (c.Listen == "" || len(c.Name) <= MaxNodeName) {
		problems = append(problems, settingErrorf("cluster.name", "%q must have at most %d letters, digits, dots, hyphens "+
			"and underscores", c.Name, MaxNodeName))
	}
	name, port, err := net.SplitHostPort(c.Advertise)
	if err != nil || unspecified(name) || port == "" || port == "0" {
		return problems // unset, or reported by the problems method
	}
	name, _, _ = strings.Cut(strings.TrimSuffix(name, "."), "%")
	if !entity.ValidNodeAddress(c.Advertise) || CheckName(name) != nil || strings.HasPrefix(name, "*") {
		problems = append(problems, settingErrorf("cluster.advertise", "%q must be a DNS name or an IP address, followed "+
			"by a port from 1 to 65535", c.Advertise))
	}
	return problems
}

// AdvertisedAddress returns the address that other nodes dial: cluster.advertise if it is set, and otherwise the given
// listener address.
func (c *ClusterConfig) AdvertisedAddress(bound string) string {
	if c.Advertise != "" {
		return c.Advertise
	}
	return bound
}

// HostName returns the hostname, or "" if it is unavailable or too long for a node name.
func HostName() string {
	if host, err := os.Hostname(); err == nil && len(host) <= MaxNodeName {
		return host
	}
	return ""
}

// NodeName returns the configured name, or else the hostname, or else the node's ID.
func (c *ClusterConfig) NodeName(nodeID string) string { return cmp.Or(c.Name, HostName(), nodeID) }

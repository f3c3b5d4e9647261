package config

import (
	"cmp"
	"fmt"
	"net"
	"os"
)

// ClusterConfig configures the connection to the other nodes.
type ClusterConfig struct {
	// Listen is the host:port of the cluster port, conventionally 8444. If unset, no other node can join.
	Listen string `yaml:"listen"`
	// Advertise is the host:port that other nodes dial. Required if `cluster.listen` is a wildcard address. Default:
	// `cluster.listen`.
	Advertise string `yaml:"advertise"`
	// Name is the node's display name, at most 64 characters. Default: the hostname.
	Name string `yaml:"name"`
}

const MaxNodeName = 64

func (c *ClusterConfig) problems() []error {
	var problems []error
	bad := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	if c.Listen == "" {
		if c.Advertise != "" {
			bad("cluster.advertise: requires cluster.listen")
		}
		return problems
	}
	host, _, err := net.SplitHostPort(c.Listen)
	switch {
	case err != nil:
		bad("cluster.listen: %q is not host:port", c.Listen)
	case c.Advertise == "" && unspecified(host):
		bad("cluster.advertise: is required when cluster.listen is a wildcard address")
	}
	if c.Advertise != "" {
		if host, port, err := net.SplitHostPort(c.Advertise); err != nil || unspecified(host) || port == "" ||
			port == "0" {
			bad("cluster.advertise: %q is not host:port", c.Advertise)
		}
	}
	if len(c.Name) > MaxNodeName {
		bad("cluster.name: must be at most %d characters", MaxNodeName)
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

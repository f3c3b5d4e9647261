package config

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/realclientip/realclientip-go"

	"cryptoserve/appliance/internal/host"
)

const localhost = "localhost"

// ProxyNetworks parses the proxies setting.
func (c *Config) ProxyNetworks() ([]net.IPNet, error) { return proxyNetworks(c.Proxies) }

// ProxyProtocolNetworks parses the proxy_protocol setting.
func (c *Config) ProxyProtocolNetworks() ([]net.IPNet, error) { return proxyNetworks(c.ProxyProtocol) }

func proxyNetworks(entries []string) ([]net.IPNet, error) {
	var list []net.IPNet
	for _, entry := range entries {
		parsed, err := realclientip.AddressesAndRangesToIPNets(entry)
		if err != nil {
			return nil, fmt.Errorf("each entry must be one IP address or CIDR range such as 10.1.0.0/16, not %q", entry)
		}
		list = append(list, parsed...)
	}
	for _, n := range list {
		if ones, _ := n.Mask.Size(); ones == 0 {
			return nil, fmt.Errorf("%s would let any client forge its address; list only your proxies", &n)
		}
	}
	return list, nil
}

// CertificateNames returns the DNS names and IP addresses for the API certificate.
func (c *Config) CertificateNames() []string {
	names := c.usableNames()
	if len(names) == 0 {
		names = c.DefaultNames()
	}
	return c.withImpliedNames(names)
}

// withImpliedNames adds the service names and the listen addresses to names, or to localhost if there are none.
func (c *Config) withImpliedNames(names []string) []string {
	if len(names) == 0 {
		names = []string{localhost}
	}
	names = c.withServiceName(names)
	for _, address := range []string{c.Listen, c.KMIP.Listen} {
		name, _, _ := strings.Cut(hostOf(address), "%") // a certificate cannot name an IPv6 zone
		bound := []string{name}
		if name == localhost && len(c.Names) == 0 {
			bound = []string{"127.0.0.1", "::1"}
		}
		for _, name := range bound {
			if !unspecified(name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// RequestedNames returns the names to request from an external CA. Loopback names are omitted unless they are
// configured explicitly, because few CAs accept them.
func (c *Config) RequestedNames() []string {
	if names := c.usableNames(); len(names) > 0 {
		return c.withServiceName(names)
	}
	return slices.DeleteFunc(c.withImpliedNames(nil),
		func(name string) bool { return name == localhost || net.ParseIP(name).IsLoopback() })
}

// ClientAddress returns the host:port at which clients reach the API.
func (c *Config) ClientAddress() string {
	name, port, err := net.SplitHostPort(c.Listen)
	if ip := net.ParseIP(name); len(c.Names) > 0 || err != nil || name == "" || ip != nil && ip.IsUnspecified() {
		name = c.CertificateNames()[0]
	}
	return net.JoinHostPort(name, port)
}

// BoundAddress returns the host:port at which clients on this host reach the API's open listeners. The API certificate
// is valid for the host part.
func (c *Config) BoundAddress(listeners []net.Listener) string {
	return c.boundAddress(c.Listen, listeners)
}

// BoundKMIPAddress is like BoundAddress, for the KMIP port.
func (c *Config) BoundKMIPAddress(listeners []net.Listener) string {
	return c.boundAddress(c.KMIP.Listen, listeners)
}

func (c *Config) boundAddress(configured string, listeners []net.Listener) string {
	name := hostOf(configured) // already validated by Listen
	if addr, err := netip.ParseAddr(name); name == "" || err == nil && addr.IsUnspecified() {
		name = c.CertificateNames()[0]
	}
	return net.JoinHostPort(name, host.Port(listeners[0]))
}

func unspecified(name string) bool {
	if name == "" {
		return true
	}
	ip := net.ParseIP(name)
	return ip != nil && ip.IsUnspecified()
}

// dnsName matches a DNS name, optionally with a wildcard as its first label. Clients tolerate underscores.
var dnsName = regexp.MustCompile(`^(\*\.)?([\w][\w-]{0,62}\.)*[\w][\w-]{0,62}$`)

// maxDNSName is the length limit of a DNS name in its text form (RFC 1035 section 2.3.4).
const maxDNSName = 253

// CheckName verifies that a client could match an entry of names in a certificate.
func CheckName(name string) error {
	fix := "use letters, digits, hyphens and dots"
	switch {
	case net.ParseIP(name) != nil:
		return nil
	case strings.Contains(name, "://"):
		fix = "write only the host part of the URL"
	case strings.ContainsAny(name, ",; "):
		fix = "write each name as its own list entry"
	case strings.HasPrefix(name, "["):
		fix = "write an IPv6 address without brackets or a port"
	case hostOf(name) != "":
		fix = "remove the port"
	case strings.HasSuffix(name, "."):
		fix = "remove the trailing dot"
	case strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }):
		fix = "write an internationalized name in its xn-- form"
	case strings.Trim(name, "0123456789./") == "":
		fix = "write a single, complete IP address"
	case len(name) <= maxDNSName && dnsName.MatchString(name):
		return nil
	}
	return fmt.Errorf("%q is not a DNS name or an IP address; %s", name, fix)
}

func (c *Config) nameProblems() (problems []error) {
	for i, name := range c.Names {
		if err := CheckName(name); err != nil {
			problems = append(problems, inSetting(fmt.Sprintf("names[%d]", i), err))
		}
	}
	return problems
}

// usableNames returns the valid entries of names. A trailing dot is dropped, because clients ignore it when matching.
func (c *Config) usableNames() (names []string) {
	for _, name := range c.Names {
		if name = strings.TrimSuffix(name, "."); CheckName(name) == nil {
			names = append(names, name)
		}
	}
	return names
}

// portProblems reports listen addresses with an invalid port, or with the port of another setting.
func (c *Config) portProblems() (problems []error) {
	type socket struct {
		key, name string
		port      int
	}
	var used []socket
	for _, s := range [][2]string{
		{"listen", c.Listen}, {"cluster.listen", c.Cluster.Listen}, {"metrics.listen", c.Metrics.Listen},
		{"kmip.listen", c.KMIP.Listen},
	} {
		name, service, err := net.SplitHostPort(s[1])
		if err != nil {
			continue // unset, or reported by its section
		}
		port, err := net.DefaultResolver.LookupPort(context.Background(), "tcp", service)
		if err != nil {
			problems = append(problems, settingErrorf(s[0], "the port %q is not a number up to 65535", service))
		}
		for _, other := range used {
			if port != 0 && port == other.port && (name == other.name || unspecified(name) || unspecified(other.name)) {
				problems = append(problems, settingErrorf(s[0], "port %d is already in use by %s; choose another", port, other.key))
			}
		}
		used = append(used, socket{s[0], name, port})
	}
	return problems
}

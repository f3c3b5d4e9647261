package config

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func TestDefaultNames(t *testing.T) {
	const wildcard = "listen: 0.0.0.0:1\n"
	const cluster = wildcard + "cluster: {listen: ':2', advertise: 'peer.test.:2'}"
	for _, c := range []struct{ file, reached, network, names, proposed string }{
		{wildcard, "192.0.2.1", "192.0.2.9", "192.0.2.1 localhost node", "192.0.2.1"},
		{"listen: '[::]:1'", "2001:db8::1", "192.0.2.9", "2001:db8::1 localhost node", "2001:db8::1"},
		{wildcard, "127.0.0.1", "192.0.2.9", "192.0.2.9 localhost node 127.0.0.1", "192.0.2.9"},
		{wildcard, "fe80::1%eth0", "2001:db8::9", "2001:db8::9 localhost node fe80::1", "2001:db8::9"},
		{wildcard, "", "", "localhost node", "node"},
		{cluster, "", "192.0.2.9", "peer.test 192.0.2.9 localhost node", "192.0.2.9"},
		{wildcard + "service_name: keys.test", "192.0.2.1", "", "192.0.2.1 localhost node keys.test", "192.0.2.1"},
		{wildcard + "names: [node]", "192.0.2.1", "", "node", "node"},
		{"listen: 127.0.0.1:1", "127.0.0.1", "192.0.2.9", "localhost 127.0.0.1", "192.0.2.9"},
	} {
		at := Location{Hostname: "node"}
		at.Reached, _ = netip.ParseAddr(c.reached)
		at.Network, _ = netip.ParseAddr(c.network)
		cfg := parse(t, c.file)
		requested := cfg.RequestedNames()

		cfg.ChooseDefaultNames(at)

		if got := strings.Join(cfg.CertificateNames(), " "); got != c.names {
			t.Errorf("%+v: got the names %q, want %q", c, got, c.names)
		}
		if got := cfg.ProposedHost(at); got != c.proposed {
			t.Errorf("%+v: got the cluster host %q, want %q", c, got, c.proposed)
		}
		if got := cfg.RequestedNames(); !slices.Equal(got, requested) {
			t.Errorf("%+v: an external CA is asked for %q, want %q", c, got, requested)
		}
	}
}

package config

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/host"
)

func TestLostAddresses(t *testing.T) {
	const all = "listen: 0.0.0.0:1\n"
	primary, virtual := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.100")
	moved := netip.MustParseAddr("192.0.2.2")
	first := host.Addresses{All: []netip.Addr{primary, virtual}, Primary: []netip.Addr{primary}}
	second := host.Addresses{All: []netip.Addr{moved}, Primary: []netip.Addr{moved}}

	for name, test := range map[string]struct {
		text, edited string // the configuration before and after the move, if it changes
		defaults     []string
		want         string
	}{
		"listen address":     {text: "listen: 192.0.2.1:1", want: "listen"},
		"secondary listener": {text: all + "kmip: {listen: '192.0.2.100:2'}", want: "kmip.listen"},
		"peer address":       {text: "cluster: {listen: '0.0.0.0:2', advertise: '192.0.2.1:2'}", want: "cluster.advertise"},
		"names":              {text: all + "names: [192.0.2.1, 198.51.100.1]", want: "names"},
		"default names":      {text: all, defaults: []string{"192.0.2.1", "localhost", "dynamic.test"}, want: "names"},
		"stale DNS":          {text: all + "names: [static.test]", want: "names"},
		"updated DNS":        {text: all + "names: [dynamic.test]"},
		"failing DNS":        {text: all + "names: [unknown.test]"},
		"NAT":                {text: all + "names: [198.51.100.1]\ncluster: {listen: '0.0.0.0:2', advertise: '198.51.100.1:2'}"},
		"virtual address":    {text: all + "names: [192.0.2.100]"},
		"reused by balancer": {text: all + "names: [192.0.2.1]", edited: all + "names: [192.0.2.2, 192.0.2.1]"},
	} {
		dir := "data_dir: " + t.TempDir() + "\n"

		// check returns the keys with a warning, like a node that starts on a host with these addresses.
		check := func(text string, assigned host.Addresses) string {
			c := parse(t, dir+text)
			c.defaultNames = test.defaults
			lookup := func(_ context.Context, _, name string) ([]netip.Addr, error) {
				if address, ok := map[string]netip.Addr{"static.test": primary, "dynamic.test": assigned.Primary[0]}[name]; ok {
					return []netip.Addr{address}, nil
				}
				return nil, errors.New("timeout")
			}
			if err := c.recordOwnAddresses(t.Context(), lookup, assigned); err != nil {
				t.Fatal(err)
			}

			var keys []string
			has := func(address netip.Addr) bool { return slices.Contains(assigned.All, address) }
			for _, p := range Problems(c.locate(c.lostAddresses(t.Context(), lookup, has)...)) {
				keys = append(keys, p.Key)
			}
			return strings.Join(keys, " ")
		}

		if got := check(test.text, first); got != "" {
			t.Errorf("%s: got %q before the move, want no warning", name, got)
		}
		if got := check(cmp.Or(test.edited, test.text), second); got != test.want {
			t.Errorf("%s: got %q after the move, want %q", name, got, test.want)
		}
		if got := check(test.text, first); got != "" {
			t.Errorf("%s: got %q with the old address restored, want no warning", name, got)
		}
	}
}

package config

import (
	"net"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/host"
)

func TestBoundAddress(t *testing.T) {
	for listen, want := range map[string]string{
		"localhost:0": "localhost", "127.0.0.1:0": "127.0.0.1",
	} {
		c := Config{Listen: listen}
		listeners, err := host.Listen(t.Context(), listen)
		if err != nil {
			t.Fatal(err)
		}
		reached := c.BoundAddress(listeners)
		name, port, err := net.SplitHostPort(reached)
		if err != nil || name != want || port == "0" {
			t.Errorf("%s: reached at %s, %v", listen, reached, err)
		}
		if !slices.Contains(c.CertificateNames(), name) {
			t.Errorf("%s: the certificate is for %v, not for %s", listen, c.CertificateNames(), name)
		}
		addresses, err := net.LookupHost(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range addresses {
			probe, err := net.Listen("tcp", net.JoinHostPort(a, port))
			if err == nil { // the address is local and had no listener
				t.Errorf("%s: nobody listens on %s", listen, net.JoinHostPort(a, port))
				_ = probe.Close()
			}
		}
		for _, l := range listeners {
			if err := l.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestNames(t *testing.T) {
	cases := map[string]string{
		"127.0.0.1:8443": "localhost 127.0.0.1", "0.0.0.0:8443": "localhost", "[::]:8443": "localhost", ":8443": "localhost",
		"keys.example.org:8443": "localhost keys.example.org", "localhost:8443": "localhost 127.0.0.1 ::1",
	}
	for listen, want := range cases {
		c := Config{Listen: listen}
		if got := strings.Join(c.CertificateNames(), " "); got != want {
			t.Errorf("%s: %s, want %s", listen, got, want)
		}
	}
}

package entity

import "testing"

func TestAPIAddressIsNeverAWildcard(t *testing.T) {
	for _, c := range []struct{ api, cluster, want string }{
		{"192.0.2.1:8443", "198.51.100.1:8444", "192.0.2.1:8443"},
		{"kms.example:8443", "198.51.100.1:8444", "kms.example:8443"},
		{"0.0.0.0:8443", "198.51.100.1:8444", "198.51.100.1:8443"},
		{":8443", "one.example:8444", "one.example:8443"},
		{"[::]:8443", "[2001:db8::1]:8444", "[2001:db8::1]:8443"},
		{"[::%eth0]:8443", "one.example:8444", "one.example:8443"},
		{"[::ffff:0.0.0.0]:8443", "one.example:8444", "one.example:8443"},
		{"0.0.0.0:8443", "[::]:8444", ""},
		{"0.0.0.0:8443", StandaloneAddress, ""},
		{"", "one.example:8444", ""},
	} {
		if got := (&Member{API: c.api, Address: c.cluster}).APIAddress(); got != c.want {
			t.Errorf("API %q with cluster address %q: got %q, want %q", c.api, c.cluster, got, c.want)
		}
	}
}

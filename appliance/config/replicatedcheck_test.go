package config

import (
	"strings"
	"testing"
)

func TestClusterProblemNamesTheSettingOfAnEntry(t *testing.T) {
	const (
		provider = "sign_in.base_url: https://keys.test\nsign_in.providers: [{name: a, client_id: c, "
		target   = "backup.targets: [{name: a, s3: {access_key: k, secret_key: s, "
	)
	c := nodeWith(t, "proxies: []", "")

	for _, test := range []struct{ settings, want string }{
		{provider + "preset: google, client_secret: s}]", "sign_in.providers[0].tenant: "},
		{provider + "preset: azure, client_secret: s, tenant: t}]", "sign_in.providers[0].tenant_id: "},
		{provider + "preset: google, tenant: t}]", "sign_in.providers[0].client_secret: is required"},
		{target + "endpoint: 'https://s', bucket: 'a b'}}]", "backup.targets[0].s3.bucket: "},
	} {
		if got := fieldOf(c.CheckCluster(valuesOf(t, test.settings))); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: got %q, want %q", test.settings, got, test.want)
		}
	}
}

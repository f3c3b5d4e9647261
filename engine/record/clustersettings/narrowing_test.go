package clustersettings_test

import (
	"maps"
	"testing"

	"cryptoserve/engine/record/clustersettings"
)

func TestNarrowingOfDirectoriesAndGitHub(t *testing.T) {
	type fields = map[string]any
	directory := fields{
		"name": "corp", "preset": "ldap", "base_dn": "ou=staff,dc=example", "user_filter": "(active=1)",
		"role_mapping": fields{"cn=Admins,ou=staff,dc=example": []string{"admin"}}, "default_roles": []string{"developer"},
	}
	github := fields{"name": "hub", "preset": "github", "organisations": []string{"a", "b"}}

	for _, tc := range []struct {
		provider fields
		key      string
		value    any
		narrows  bool
	}{
		{directory, "base_dn", "ou=ops,ou=staff,dc=example", true},
		{directory, "user_filter", "(active=2)", true},
		{directory, "group_filter", "(objectClass=posixGroup)", true},
		{directory, "tenant", "other", true},
		{directory, "a_future_field", "x", true},
		{directory, "role_mapping", fields{"cn=Admins,ou=staff,dc=example": []string{"admin"}, "cn=x": []string{"viewer"}}, true},
		{directory, "role_mapping", fields{"CN=admins,ou=staff,dc=example": []string{"owner"}}, false},
		{directory, "base_dn", "DC=example", false},
		{directory, "user_filter", "", false},
		{directory, "urls", []string{"ldaps://dc2.example"}, false},
		{directory, "bind_password", "new", false},
		{github, "organisations", []string{"a"}, true},
		{github, "allowed_domains", []string{"a.example"}, true},
		{github, "role_mapping", fields{"a": []string{"viewer"}}, true},
		{github, "organisations", []string{"A", "b", "c"}, false},
	} {
		changed := maps.Clone(tc.provider)
		changed[tc.key] = tc.value
		before := clustersettings.Values{clustersettings.KeyProviders: []any{tc.provider}}.Providers()
		next := clustersettings.Values{clustersettings.KeyProviders: []any{changed}}.Providers()

		if roles := before[0].Narrowing(next); (len(roles) > 0) != tc.narrows {
			t.Errorf("%s: %v: got the roles %v, want narrowing: %v", tc.key, tc.value, roles, tc.narrows)
		}
	}
}

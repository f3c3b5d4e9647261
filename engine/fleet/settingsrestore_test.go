package fleet

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/directory"
)

func TestRestoreKeepsAnOperatorsLoginProvider(t *testing.T) {
	entry := func(name string) any { return map[string]any{"name": name, "preset": "ldap", "tenant": "default"} }
	current := clustersettings.Values{keyProviders: []any{entry("corp"), entry("partner")}}
	for password, want := range map[string][]string{"": {"corp"}, "a hash": nil} {
		next := restrictKeepingAnOperator(current, clustersettings.Values{}, directory.LostSettings{
			Parts:     map[string]bool{"sign_in.providers[corp]": false, "sign_in.providers[partner]": false},
			Operators: []*directory.User{{Issuer: "ldap:corp"}, {Password: password}},
			Tenant:    func(string) *directory.Tenant { return &directory.Tenant{Name: "default"} },
		})
		if got := clustersettings.EntryNames(next[keyProviders]); !slices.Equal(got, want) {
			t.Errorf("with the second operator's password %q, the providers are %v, want %v", password, got, want)
		}
	}
}

func TestRestoreKeepsTheProviderFromInitialSetup(t *testing.T) {
	backup := clustersettings.Values{
		keyProviders: []any{map[string]any{"name": "new", "issuer": "https://new", "tenant": "default"}}, keyBaseURL: "https://keys",
	}
	for issuer, want := range map[string]clustersettings.Values{"ldap:setup": {}, "https://new": backup} {
		next := restrictKeepingAnOperator(clustersettings.Values{}, backup, directory.LostSettings{
			Parts:     map[string]bool{keyProviders: false, "sign_in.providers[new]": false, keyBaseURL: false},
			Operators: []*directory.User{{Issuer: issuer}},
			Tenant:    func(string) *directory.Tenant { return &directory.Tenant{Name: "default"} },
		})
		if len(next.Changed(want)) > 0 {
			t.Errorf("for an operator from %s, the settings are %v, want %v", issuer, next, want)
		}
	}
}

func TestRestoreReportsAListThatKeepsAnUnstampedElement(t *testing.T) {
	got := omittedParts(clustersettings.Values{"proxies": []any{"a"}, "vault.enabled": true, keyProviders: []any{}},
		clustersettings.Values{"proxies": []any{}}, map[string]bool{"proxies": true, keyProviders: false})
	if !slices.Equal(got, []string{"proxies"}) {
		t.Errorf("the plan lists %v, want only proxies", got)
	}
}

func TestRestoreOmitsSettingsThatBreakLogins(t *testing.T) {
	roles := []directory.Role{directory.Operator}
	tenant := &directory.Tenant{Status: directory.Enabled, Settings: &directory.Settings{PasskeyRoles: roles}}
	for omitted, u := range map[string]*directory.User{
		"":          {Issuer: "ldap:corp", Roles: roles, Passkeys: []directory.Passkey{{RelyingParty: "stale.example"}}},
		keyBaseURL:  {Issuer: "ldap:corp", Roles: roles, Passkeys: []directory.Passkey{{RelyingParty: "rebuilt.example"}}},
		keyFIPSMode: {Password: "$argon2id$v=19$m=65536,t=3,p=4$c2FsdHNhbHRzYWx0c2FsdA$" + strings.Repeat("A", 43), Roles: roles},
	} {
		next, users := clustersettings.Values{keyBaseURL: "https://lost.example", keyFIPSMode: "enabled"}, []*directory.User{u}
		u.Status = directory.Enabled
		want := maps.Clone(next)
		delete(want, omitted)
		keepLogins(nil, next, directory.LostSettings{Users: users, Operators: users, Tenant: func(string) *directory.Tenant { return tenant }}, "rebuilt.example")
		if !maps.Equal(next, want) {
			t.Errorf("got %v, want %v", next, want)
		}
	}
}

package fleet

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/directory"
)

// needsBaseURL rejects single sign-on without a base URL, as a node does.
type needsBaseURL struct{ SettingsNodes }

func (needsBaseURL) CheckSettings(_ context.Context, _ string, v clustersettings.Values) (c clustersettings.Check, err error) {
	if v[keyBaseURL] == nil && slices.Contains(clustersettings.EntryNames(v[keyProviders]), "sso") {
		err = fault.BadField(keyBaseURL, "is required")
	}
	return c, err
}

func TestRestoreRejectsProvidersThatLockOutAllOperators(t *testing.T) {
	corp := map[string]any{"name": "corp", "preset": "ldap", "tenant": "default"}
	sso := map[string]any{"name": "sso", "issuer": "https://sso", "tenant": "default"}
	argon2 := "$argon2id$v=19$m=65536,t=3,p=4$c2FsdHNhbHRzYWx0c2FsdA$" + strings.Repeat("A", 43)
	for name, c := range map[string]struct {
		providers []any
		password  string
		current   clustersettings.Values
		running   algs.Mode
		rejected  bool
	}{
		"provider kept":       {providers: []any{corp}},
		"provider removed":    {rejected: true},
		"password remains":    {password: argon2},
		"FIPS mode in effect": {password: argon2, running: algs.Enabled, rejected: true},
		"FIPS mode pending":   {password: argon2, current: clustersettings.Values{keyFIPSMode: "enabled"}, rejected: true},
		"invalid list":        {providers: []any{corp, sso}, rejected: true},
		"valid list":          {providers: []any{corp, sso}, current: clustersettings.Values{keyBaseURL: "https://keys"}},
	} {
		f := &Fleet{config: Config{Settings: needsBaseURL{}, FIPS: algs.Policy{Mode: cmp.Or(c.running, algs.Disabled)}}}
		err := f.checkRestoredProviders(t.Context(), c.current, c.providers, directory.LostSettings{
			Operators: []*directory.User{{Issuer: "ldap:corp"}, {Password: c.password}},
			Tenant:    func(string) *directory.Tenant { return &directory.Tenant{Name: "default"} },
		})
		if errors.Is(err, fault.Conflict) != c.rejected {
			t.Errorf("%s: got %v, want rejected = %t", name, err, c.rejected)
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

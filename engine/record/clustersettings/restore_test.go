package clustersettings

import "testing"

func TestEveryKeyDeclaresItsAccess(t *testing.T) {
	for _, k := range Keys {
		if k.access == 0 || k.access == admitsEntries && !k.List {
			t.Errorf("%s does not say what a restore does with a lost change", k.Name)
		}
	}
}

func TestRestrict(t *testing.T) {
	const a, a2, b = `{"name":"a"}`, `{"name":"a","tenant":"t"}`, `{"name":"b"}`
	// Each site has changed the common value. "" stands for a key that is unset.
	for _, c := range []struct{ key, common, cluster, backup, want string }{
		{"vault.enabled", `true`, `true`, `false`, `false`},
		{"vault.enabled", `true`, `true`, ``, ``},
		{"vault.enabled", `false`, `false`, `true`, `false`},
		{"vault.enabled", `false`, `true`, `false`, `true`},
		{"vault.enabled", `false`, ``, `true`, ``},
		{"vault.enabled", ``, ``, `false`, `false`},
		{"kmip.allow_legacy_tls", ``, ``, `true`, ``},
		{"kmip.allow_legacy_tls", `true`, `true`, `false`, `false`},
		{"kmip.allow_legacy_tls", `true`, `true`, ``, ``},
		{"kmip.listen", `":1"`, `":2"`, `""`, `""`},
		{"kmip.listen", `":1"`, `":1"`, `":2"`, `":1"`},
		{"tls.client_certificates", `"request"`, `"request"`, `"off"`, `"off"`},
		{"proxies", `["a","b"]`, `["a","b"]`, `["b","c"]`, `["b","c"]`},
		{"proxies", `["b"]`, `["b","c"]`, `["a"]`, `["c"]`},
		{"proxy_protocol", `["a"]`, `["c"]`, `["a","b"]`, `["c"]`},
		{"proxies", `["a"]`, `["a","c"]`, `[]`, `["c"]`},
		{"proxies", `["a"]`, `["a"]`, ``, `[]`},
		{"metrics.token", `"old"`, `"old"`, `"new"`, `"new"`},
		{"metrics.token", `"old"`, `"own"`, `"new"`, `"own"`},
		{"metrics.token", `"old"`, `"old"`, ``, `"old"`},
		{"audit.keep", `"9d"`, `"9d"`, `"1d"`, `"9d"`},
		{"sign_in.providers", `[` + a + `]`, `[` + a + `,` + b + `]`, ``, `[` + b + `]`},
		{"sign_in.providers", `[` + a + `]`, `[` + a + `]`, `[` + a2 + `,` + b + `]`, `[` + a2 + `]`},
		{"sign_in.providers", `[` + a + `]`, `[]`, `[` + a2 + `]`, `[]`},
		{"sign_in.providers", `[]`, `[` + a + `]`, `[` + a2 + `]`, `[]`},
		{"sign_in.providers", `[]`, `[` + a + `]`, `[` + a + `]`, `[` + a + `]`},
	} {
		parse := func(value string) Values {
			if value == "" {
				return Values{}
			}
			v, err := Decode([]byte(`{"` + c.key + `":` + value + `}`))
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
		changed, lost := map[string]bool{}, map[string]bool{}
		for _, part := range parse(c.common).ChangedParts(parse(c.cluster)) {
			changed[part] = true
		}
		for _, part := range parse(c.common).ChangedParts(parse(c.backup)) {
			lost[part] = changed[part]
		}
		got := parse(c.cluster).Restrict(parse(c.backup), lost)
		if again := got.Restrict(parse(c.backup), lost); !equal(got, parse(c.want)) || !equal(again, got) {
			t.Errorf("%+v: got %s, and %s the second time", c, got.Encode(), again.Encode())
		}
	}
}

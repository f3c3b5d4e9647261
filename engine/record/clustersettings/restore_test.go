package clustersettings

import (
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestEveryKeyDeclaresItsAccess(t *testing.T) {
	testenv.Convention(t)
	for _, k := range Keys {
		if k.access == 0 || k.access == admitsEntries && !k.List {
			t.Errorf("%s does not say what a restore does with a lost change; declare that in keys.go", k.Name)
		}
	}
}

func TestRestrict(t *testing.T) {
	const a, a2, b = `{"name":"a"}`, `{"name":"a","tenant":"t"}`, `{"name":"b"}`
	for _, c := range []mergeCase{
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
		c.check(t, Values.Restrict)
	}
}

func TestRecover(t *testing.T) {
	const a, a2, b, c = `{"name":"a"}`, `{"name":"a","url":"u"}`, `{"name":"b"}`, `{"name":"c"}`
	cases := []mergeCase{
		{"audit.keep", `"9d"`, `"8d"`, `"1d"`, `"8d"`},
		{"audit.sinks", `[` + a + `]`, `[` + a + `,` + b + `]`, `[` + c + `]`, `[` + b + `,` + c + `]`},
		{"audit.sinks", `[]`, `[` + a + `]`, `[` + a2 + `]`, `[` + a + `]`},
		{"sign_in.providers", ``, `[]`, `[` + a + `]`, `[]`},
	}
	for _, k := range allKeys {
		cases = append(cases, mergeCase{k.Name, ``, ``, `[` + a + `]`, `[` + a + `]`}, mergeCase{k.Name, `[]`, `[]`, ``, ``})
	}
	for _, c := range cases {
		c.check(t, Values.Recover)
	}
}

// mergeCase has the common value of a key, and the values after each site's changes. "" stands for a key that is unset.
type mergeCase struct{ key, common, cluster, backup, want string }

func (c mergeCase) check(t *testing.T, merge func(v, backup Values, lost map[string]bool) Values) {
	t.Helper()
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
	got := merge(parse(c.cluster), parse(c.backup), lost)
	if again := merge(got, parse(c.backup), lost); !equal(got, parse(c.want)) || !equal(again, got) {
		t.Errorf("%+v: got %s, and %s the second time", c, got.Encode(), again.Encode())
	}
}

package manifest

import (
	"testing"

	"cryptoserve/api/wire"
)

func TestOnlyAnExplicitValueExtendsAGrantToNamedKeys(t *testing.T) {
	grant := func(namedKeys string) []wire.Grant {
		return []wire.Grant{{Context: "general", Encrypt: true, Decrypt: true, NamedKeys: namedKeys}}
	}

	for _, c := range []struct{ stored, declared, want string }{
		{"none", "", "none"},
		{"none", "none", "none"},
		{"none", "all", "all"},
		{"decrypt", "", "decrypt"},
		{"all", "", ""},
		{"all", "all", ""},
		{"", "none", "none"},
	} {
		got := withCoverage(grant(c.declared), withoutFullCoverage(grant(c.stored)))
		if got[0].NamedKeys != c.want {
			t.Errorf("stored %q, declared %q: got %q, want %q", c.stored, c.declared, got[0].NamedKeys, c.want)
		}
	}
}

package vaultpolicy

import (
	"strings"
	"testing"
)

func TestSecretWarning(t *testing.T) {
	for path, want := range map[string]string{
		"data/team/*": `grant "kv/team/*" instead`, "metadata/*": `grant "kv/*" instead`, "destroy/a": `"kv/a"`,
		"+/db": "each name", "a/+": "each name", "data/+/db": "omit data/ and add", "{{identity.entity.name}}/*": "template",
		"team/data/*": "", "data": "", "data*": "", "c++/a+b": "", "*": "",
	} {
		if got := SecretWarning("kv", path, false); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	if got := SecretWarning("kv", "data/*", true); got != "" {
		t.Errorf("KV version 1: got %q, want no warning", got)
	}
}

func TestTransitAdvice(t *testing.T) {
	for name, want := range map[string]string{
		"transit/encrypt/orders": `"orders"`, "transit/keys/shop-*/rotate": `"shop-*"`, "transit/*": `"KEY"`,
		"transit/datakey/plaintext/orders": `"orders"`, "transit/+/orders": `"orders"`, "team/eaas/decrypt/+": `"KEY"`,
		"secret/keys/a": "", "secret/encrypted/a": "", "transit": "", "orders": "",
	} {
		if got := TransitAdvice(name); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

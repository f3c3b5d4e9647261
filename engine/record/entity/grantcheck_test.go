package entity

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

func TestInvalidPatternGrants(t *testing.T) {
	field := func(err error) string {
		if invalid, ok := errors.AsType[*fault.Error](err); ok {
			return invalid.Fields[0].Name
		}
		return ""
	}
	type prefixes = []PrefixGrant
	for _, c := range []struct {
		grants prefixes
		field  string
	}{
		{prefixes{{Prefix: PrefixOf("*"), Manage: true}, {Prefix: PrefixOf("a.*"), Encrypt: true}}, ""},
		{prefixes{{Prefix: PrefixOf(""), Encrypt: true}}, "prefix_grants[0].pattern"},
		{prefixes{{Prefix: PrefixOf("a*b*"), Encrypt: true}}, "prefix_grants[0].pattern"},
		{prefixes{{Encrypt: true}, {Decrypt: true}}, "prefix_grants[1].pattern"},
		{prefixes{{}}, "prefix_grants[0]"},
		{prefixes{{Encrypt: true, Compromised: true}}, "prefix_grants[0].compromised"},
		{prefixes{{Encrypt: true, MaxKeys: 1}}, "prefix_grants[0].max_keys"},
		{prefixes{{Decrypt: true, Budget: &Budget{Records: 1}}}, "prefix_grants[0].budget"},
		{make(prefixes, MaxPatternGrants+1), "prefix_grants"},
	} {
		if got := field(CheckPrefixGrants(c.grants)); got != c.field {
			t.Errorf("%+v: field %q, want %q", c.grants[0], got, c.field)
		}
	}

	inUse := func(g SecretGrant) bool { return strings.HasPrefix(g.Path, "*.") }
	for path, valid := range map[string]bool{
		"*": true, "a": true, "a/*": true, "a/.*": true, "": false, "a/": false, "/a": false, "a//*": false,
		"a/../*": false, "*/a": false, "a**": false, "*.example.com": true, "*.**": false,
		strings.Repeat("a", 252): true, strings.Repeat("a", 253): false,
	} {
		if got := field(CheckSecretGrants([]SecretGrant{{Store: "kv", Path: path, Read: true}}, inUse)); (got == "") != valid {
			t.Errorf("path %q: field %q", path, got)
		}
	}
}

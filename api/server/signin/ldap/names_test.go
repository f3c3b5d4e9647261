package ldap

import (
	"testing"

	goldap "github.com/go-ldap/ldap/v3"
)

func TestQualifiedNames(t *testing.T) {
	c := Config{ActiveDirectory: true}.withDefaults()
	for _, test := range []struct {
		name, reported string // reported is the entry's msDS-PrincipalName
		want           bool
	}{
		{`corp\Alice`, "", true},
		{"Alice@CORP.example", "", true},
		{`LEGACY\alice`, `LEGACY\alice`, true},
		{`CORP\alice`, `LEGACY\alice`, false},
		{`OTHER\alice`, "", false},
		{`\alice`, "", false},
		{"alice@other.example", "", false},
		{"alice@corp", "", false},
	} {
		entry := goldap.NewEntry("CN=Alice,CN=Users,DC=corp,DC=example",
			map[string][]string{accountNameAttribute: {"alice"}, principalNameAttribute: {test.reported}})
		if _, ok := c.accountName(test.name); !ok || c.hasName(entry, test.name) != test.want {
			t.Errorf("%+v: qualified %t, accepted %t", test, ok, c.hasName(entry, test.name))
		}
	}
	c.NameAttributes = []string{"mail"}
	if account, ok := c.accountName(`CORP\alice`); ok {
		t.Errorf("the account name %q is used although name_attributes excludes it", account)
	}
}

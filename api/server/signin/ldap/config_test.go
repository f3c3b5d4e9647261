package ldap

import (
	"strings"
	"testing"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/fault"
)

func TestConfigProblems(t *testing.T) {
	url := func(text string) func(*Config) { return func(c *Config) { c.URLs = []string{text} } }
	group := func(dn string, roles ...string) func(*Config) {
		return func(c *Config) { c.RoleMapping = map[string][]string{dn: roles} }
	}
	for i, test := range []struct {
		key    string // empty: valid
		change func(*Config)
	}{
		{"", url("LDAPS://[::1]:3269/")},
		{"", url("ldap://dc1")},
		{"", group(`CN=Admins\2C EU, DC=Example, DC=Org`, "admin")},
		{"", func(c *Config) { c.ActiveDirectory, c.BindDN = true, `CORP\svc` }},
		{"urls", func(c *Config) { c.URLs = nil }},
		{"urls[0]", url("dc1:636")},
		{"urls[0]", url("ldapi://socket")},
		{"urls[0]", url("ldaps://dc1:70000")},
		{"urls[0]", url("ldaps://svc:hunter2@dc1")},
		{"urls[0]", url("ldaps://dc1/dc=example,dc=org")},
		{"bind_dn", func(c *Config) { c.BindDN = "" }},
		{"bind_dn", func(c *Config) { c.BindDN = "svc" }},
		{"base_dn", func(c *Config) { c.BaseDN = "" }},
		{"user_filter", func(c *Config) { c.UserFilter = "objectClass=person" }},
		{"user_filter", func(c *Config) { c.UserFilter = "(uid=%s)" }},
		{"group_filter", func(c *Config) { c.GroupFilter = "(member={dn})" }},
		{"name_attributes", func(c *Config) { c.NameAttributes = []string{"uid)(cn"} }},
		{"id_attribute", func(c *Config) { c.IDAttribute = "*" }},
		{"role_mapping", func(c *Config) { c.RoleMapping = nil }},
		{"role_mapping", group("admins", "admin")},
		{"role_mapping", group("cn=admins,dc=other,dc=org", "admin")},
		{"role_mapping", group("cn=admins,dc=example,dc=org")},
		{"timeout", func(c *Config) { c.Timeout = -time.Second }},
	} {
		c := Config{
			URLs: []string{"ldaps://dc1"}, BindDN: "cn=svc,dc=example,dc=org", BaseDN: "dc=example,dc=org",
			RoleMapping: map[string][]string{"cn=admins,dc=example,dc=org": {"admin"}},
		}
		test.change(&c)
		var keys []string
		for _, err := range c.Problems() {
			key, text, _ := strings.Cut(err.Error(), ":")
			keys = append(keys, key)
			if strings.Contains(text, "hunter2") {
				t.Errorf("case %d: the error quotes a password", i)
			}
		}
		if got := strings.Join(keys, " "); got != test.key {
			t.Errorf("case %d: problems with %q, want %q", i, got, test.key)
		}
	}
}

func TestAccountStatus(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for attributes, want := range map[string]fault.Cause{
		"":                                   "",
		"userAccountControl=512":             "",
		"userAccountControl=66050":           causeDisabled,
		"userAccountControl=x":               causeAttributes,
		"accountExpires=0":                   "",
		"accountExpires=9223372036854775807": "",
		"accountExpires=134116992000000000":  causeExpired,
		"accountExpires=134116992010000000":  "",
		"shadowExpire=-1":                    "",
		"shadowExpire=20454":                 causeExpired,
		"shadowExpire=20455":                 "",
		"nsAccountLock=TRUE":                 causeDisabled,
		"pwdEndTime=20251231235959Z":         causeExpired,
		"pwdEndTime=20260101000001Z":         "",
		"pwdEndTime=soon":                    causeAttributes,
		"pwdStartTime=20260101000001Z":       causeExpired,

		"krbPrincipalExpiration=20250101000000Z":                              causeExpired,
		"pwdAccountLockedTime=20250101000000Z":                                causeDisabled,
		"pwdAccountLockedTime=20250101000000Z pwdFailureTime=20250101000000Z": "",
		"pwdAccountLockedTime=000001010000Z pwdFailureTime=20250101000000Z":   causeDisabled,
	} {
		values := map[string][]string{"entryUUID": {"1"}}
		for pair := range strings.FieldsSeq(attributes) {
			name, value, _ := strings.Cut(pair, "=")
			values[name] = []string{value}
		}
		c := Config{}.withDefaults()
		if got := c.userOf(goldap.NewEntry("cn=a", values), now).Denied; got != want {
			t.Errorf("%s: cause %q, want %q", attributes, got, want)
		}
	}
	c := Config{ActiveDirectory: true}.withDefaults()
	for _, only := range []string{"objectGUID", "userAccountControl"} {
		if got := c.userOf(goldap.NewEntry("cn=a", map[string][]string{only: {"512"}}), now); got.Denied != causeAttributes {
			t.Errorf("an entry with only %s: %+v", only, got)
		}
	}
}

func TestSubjectRoundTrip(t *testing.T) {
	c := Config{}.withDefaults()
	for _, id := range []string{"5f1c-77", "hex:41", "\x00\xff*)"} {
		if subject := c.subjectOf(id); idOf(subject) != id || strings.Contains(subject, "\x00") {
			t.Errorf("the ID %q has the subject %q", id, subject)
		}
	}
}

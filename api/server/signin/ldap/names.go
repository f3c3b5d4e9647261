package ldap

import (
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/service/users"
)

// Attributes of Active Directory.
const (
	accountNameAttribute   = "sAMAccountName"     // alice
	principalNameAttribute = "msDS-PrincipalName" // CORP\alice; computed by the server, so it cannot be searched
)

// findByName is like findUser for a login name. It makes the same requests whether or not the user exists.
//
// The name must be one of the entry's own spellings. Servers match names loosely, for example without regard to
// accents, and each such spelling would get its own allowance from the login throttle.
func (c *conn) findByName(name string) (*goldap.Entry, users.DirectoryUser, error) {
	var names strings.Builder
	for _, attribute := range c.cfg.NameAttributes {
		names.WriteString(equals(attribute, name))
	}
	entry, user, err := c.findUser("(|" + names.String() + ")")
	if account, ok := c.cfg.accountName(name); ok && err == nil {
		// As in Active Directory itself, an explicit userPrincipalName takes precedence over a derived name.
		second, secondUser, err := c.findUser(equals(accountNameAttribute, account))
		if err != nil {
			return nil, users.DirectoryUser{}, err
		}
		if user.Denied == causeUser {
			entry, user = second, secondUser
		}
	}
	if entry != nil && !c.cfg.hasName(entry, name) {
		return nil, users.DirectoryUser{Denied: causeUser}, nil
	}
	return entry, user, err
}

// usesAccountNames reports whether users log in with their Active Directory account name.
func (c *Config) usesAccountNames() bool {
	return c.ActiveDirectory && slices.ContainsFunc(c.NameAttributes, func(attribute string) bool {
		return strings.EqualFold(attribute, accountNameAttribute)
	})
}

// accountName returns the account part of a login name that has the form DOMAIN\ACCOUNT or ACCOUNT@DOMAIN.
func (c *Config) accountName(name string) (account string, ok bool) {
	if _, account, ok = strings.Cut(name, `\`); !ok {
		account, _, ok = strings.Cut(name, "@")
	}
	return account, ok && account != "" && c.usesAccountNames()
}

// hasName reports whether a login name belongs to an entry.
func (c *Config) hasName(entry *goldap.Entry, name string) bool {
	var names []string
	for _, attribute := range c.NameAttributes {
		names = append(names, valuesOf(entry, attribute)...)
	}
	if c.usesAccountNames() {
		names = append(names, qualifiedNames(entry)...)
	}
	return slices.ContainsFunc(names, func(own string) bool { return users.FoldName(own) == users.FoldName(name) })
}

// qualifiedNames returns an account's names in the forms alice@corp.example and CORP\alice. If the server does not
// report the latter, the NetBIOS name of the domain is assumed to be its first DNS label, which is the default.
func qualifiedNames(entry *goldap.Entry) []string {
	var labels []string
	if dn, err := goldap.ParseDN(entry.DN); err == nil {
		for _, rdn := range dn.RDNs {
			if len(rdn.Attributes) == 1 && attributeType(rdn.Attributes[0].Type) == "dc" {
				labels = append(labels, rdn.Attributes[0].Value)
			}
		}
	}
	account := valueOf(entry, accountNameAttribute)
	if account == "" || len(labels) == 0 {
		return nil
	}
	downLevel := valueOf(entry, principalNameAttribute)
	if downLevel == "" {
		downLevel = labels[0] + `\` + account
	}
	return []string{account + "@" + strings.Join(labels, "."), downLevel}
}

package ldap

import (
	"fmt"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/service/users"
)

// attributeAliases maps the other names and the OIDs of standard attribute types (RFC 4519, RFC 4524) to the name that
// servers return.
var attributeAliases = map[string]string{
	"commonname": "cn", "2.5.4.3": "cn",
	"surname": "sn", "2.5.4.4": "sn",
	"countryname": "c", "2.5.4.6": "c",
	"localityname": "l", "2.5.4.7": "l",
	"stateorprovincename": "st", "2.5.4.8": "st",
	"streetaddress": "street", "2.5.4.9": "street",
	"organizationname": "o", "2.5.4.10": "o",
	"organizationalunitname": "ou", "2.5.4.11": "ou",
	"gn": "givenname", "2.5.4.42": "givenname",
	"userid": "uid", "0.9.2342.19200300.100.1.1": "uid",
	"rfc822mailbox": "mail", "0.9.2342.19200300.100.1.3": "mail",
	"domaincomponent": "dc", "0.9.2342.19200300.100.1.25": "dc",
	"emailaddress": "email", "pkcs9email": "email", "1.2.840.113549.1.9.1": "email",
	"mobiletelephonenumber": "mobile",
}

// attributeType returns the canonical type of an attribute description (RFC 4512 section 2.5), without options such as
// ";lang-de", ";binary" or ";range=0-1499".
func attributeType(description string) string {
	name, _, _ := strings.Cut(strings.ToLower(description), ";")
	name = strings.TrimPrefix(name, "oid.") // RFC 2253 section 4
	if canonical, ok := attributeAliases[name]; ok {
		return canonical
	}
	return name
}

// valuesOf returns the distinct values of an attribute under any of its names. Those without options come first.
func valuesOf(e *goldap.Entry, attribute string) (values []string) {
	attribute = attributeType(attribute)
	for _, options := range []bool{false, true} {
		for _, a := range e.Attributes {
			if attributeType(a.Name) != attribute || strings.Contains(a.Name, ";") != options {
				continue
			}
			for _, v := range a.Values {
				if !slices.Contains(values, v) {
					values = append(values, v)
				}
			}
		}
	}
	return values
}

// valueOf returns one value of an attribute, or "". Values have no order, so it prefers the one that names the entry.
func valueOf(e *goldap.Entry, attribute string) string {
	values := valuesOf(e, attribute)
	if len(values) == 0 {
		return ""
	}
	if dn, err := goldap.ParseDN(e.DN); err == nil && len(dn.RDNs) > 0 {
		for _, a := range dn.RDNs[0].Attributes {
			i := slices.IndexFunc(values, func(v string) bool { return users.FoldName(v) == users.FoldName(a.Value) })
			if i >= 0 && attributeType(a.Type) == attributeType(attribute) {
				return values[i]
			}
		}
	}
	return values[0]
}

// hasValue reports whether an attribute has one of the given values, without regard to case.
func hasValue(e *goldap.Entry, attribute string, wanted ...string) bool {
	return slices.ContainsFunc(valuesOf(e, attribute), func(v string) bool {
		return slices.ContainsFunc(wanted, func(w string) bool { return strings.EqualFold(strings.TrimSpace(v), w) })
	})
}

// foldDN returns a form of a DN that is the same for all spellings of its attribute types, case and escapes. Servers
// disagree on white space and Unicode forms in values, so a lookalike could be another entry, and these stay distinct.
func foldDN(text string) (string, error) { return foldDNWith(text, strings.ToLower) }

func foldDNWith(text string, foldValue func(string) string) (string, error) {
	dn, err := goldap.ParseDN(text)
	if err != nil {
		return "", err
	}
	if len(dn.RDNs) == 0 {
		return "", fmt.Errorf("the DN %q is empty", text)
	}
	for _, rdn := range dn.RDNs {
		for _, a := range rdn.Attributes {
			a.Type, a.Value = attributeType(a.Type), foldValue(a.Value)
		}
	}
	return dn.String(), nil
}

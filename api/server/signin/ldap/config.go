// Package ldap authenticates users against an LDAP directory or Active Directory, and maps their groups to roles. It
// implements users.Directory.
package ldap

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/sys/yamlfile"
)

// Limits on waiting for the directory.
const (
	// DefaultTimeout is the default time that a server has to accept a connection or respond to a request.
	DefaultTimeout = 3 * time.Second
	// LoginTimeout limits the directory requests of one login, on all servers together.
	LoginTimeout = 10 * time.Second
)

// Config configures a Directory. Empty optional fields take the defaults of the directory type.
type Config struct {
	ActiveDirectory bool
	// URLs lists the servers in order of preference. A server with the ldap scheme must support StartTLS.
	URLs []string
	// BindDN names the service account that searches the directory.
	BindDN string
	// Credentials returns the service account's password and the CAs that verify the servers; a nil pool means the
	// system roots. It is called for each connection, and the Directory zeroizes the password.
	Credentials func() (sensitive.Bytes, *x509.CertPool, error)

	BaseDN         string
	UserFilter     string   // optional
	NameAttributes []string // optional
	IDAttribute    string   // optional
	GroupBaseDN    string   // optional
	GroupFilter    string   // optional

	// RoleMapping maps group DNs to roles. DefaultRoles applies to users who get no role from it.
	RoleMapping  map[string][]string
	DefaultRoles []string
	Timeout      time.Duration // optional
	// OutageGrace is how long the members of a mapped group keep its roles once it is missing or unreadable.
	OutageGrace time.Duration
}

func (c Config) withDefaults() Config {
	users, names, id := "(objectClass=person)", []string{"uid"}, "entryUUID"
	groups := "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup))"
	if c.ActiveDirectory {
		users, id = "(&(objectCategory=person)(objectClass=user))", "objectGUID"
		names = []string{"sAMAccountName", "userPrincipalName"}
		// Only security groups count, because users can often join distribution groups on their own.
		groups = "(&(objectClass=group)(groupType:1.2.840.113556.1.4.803:=2147483648))"
	}
	c.UserFilter, c.GroupFilter = cmp.Or(c.UserFilter, users), cmp.Or(c.GroupFilter, groups)
	c.IDAttribute, c.GroupBaseDN = cmp.Or(c.IDAttribute, id), cmp.Or(c.GroupBaseDN, c.BaseDN)
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	if len(c.NameAttributes) == 0 {
		c.NameAttributes = names
	}
	return c
}

var (
	attributePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]*$`) // RFC 4512 section 1.4
	// placeholderPattern matches the user name placeholders that other products put in filters.
	placeholderPattern = regexp.MustCompile(`%[sudU{(]|\{\{|\{[\w.]+\}`)
)

// Problems returns all invalid settings. Each is a *yamlfile.Error with the key in the configuration file.
func (c Config) Problems() (list []error) {
	bad := func(key, format string, args ...any) {
		list = append(list, &yamlfile.Error{Key: key, Err: fmt.Errorf(format, args...)})
	}
	checkDN := func(key, dn string) {
		if _, err := foldDN(dn); err != nil {
			bad(key, "%q is not a distinguished name; use the form ou=staff,dc=example,dc=org", dn)
		}
	}
	if len(c.URLs) == 0 {
		bad("urls", "must list at least one server, such as ldaps://dc1.example.org")
	}
	for i, text := range c.URLs {
		if _, ok := parseServer(text); !ok { // the text is not quoted, because it may contain a password
			bad(fmt.Sprintf("urls[%d]", i), "must have the form ldaps://HOST[:PORT], or ldap://HOST[:PORT] for StartTLS")
		}
	}
	if c.BindDN == "" {
		bad("bind_dn", "must name the service account that searches the directory")
	} else if !c.ActiveDirectory { // Active Directory also accepts NAME@DOMAIN and DOMAIN\NAME
		checkDN("bind_dn", c.BindDN)
	}
	checkDN("base_dn", c.BaseDN)
	if c.GroupBaseDN != "" {
		checkDN("group_base_dn", c.GroupBaseDN)
	}
	c = c.withDefaults()
	for _, f := range [][2]string{{"user_filter", c.UserFilter}, {"group_filter", c.GroupFilter}} {
		if _, err := goldap.CompileFilter(f[1]); err != nil {
			bad(f[0], "%q is not an LDAP filter; use the form (objectClass=person)", f[1])
		} else if placeholderPattern.MatchString(f[1]) {
			bad(f[0], "must not contain a placeholder; the node adds the condition on the name or member itself")
		}
	}
	for _, name := range c.NameAttributes {
		if !attributePattern.MatchString(name) {
			bad("name_attributes", "%q is not an attribute name", name)
		}
	}
	if !attributePattern.MatchString(c.IDAttribute) {
		bad("id_attribute", "%q is not an attribute name", c.IDAttribute)
	}
	if len(c.RoleMapping) == 0 && len(c.DefaultRoles) == 0 {
		bad("role_mapping", "no user could log in; map a group to a role, or remove the provider to end its users' access")
	}
	base, baseErr := foldDNWith(c.GroupBaseDN, users.FoldName)
	for _, group := range slices.Sorted(maps.Keys(c.RoleMapping)) {
		checkDN("role_mapping", group)
		dn, err := foldDNWith(group, users.FoldName)
		if err == nil && baseErr == nil && !strings.HasSuffix(","+dn, ","+base) {
			bad("role_mapping", "the group %q is not under %q; set group_base_dn to an entry above all groups",
				group, c.GroupBaseDN)
		}
		if len(c.RoleMapping[group]) == 0 {
			bad("role_mapping", "the group %q must map to at least one role", group)
		}
	}
	if c.Timeout < 100*time.Millisecond || c.Timeout > LoginTimeout {
		bad("timeout", "must be between 100ms and %v", LoginTimeout)
	}
	return list
}

// server is the address of one directory server.
type server struct {
	url, host, address string
	startTLS           bool
}

func parseServer(text string) (server, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || !strings.EqualFold(strings.TrimSuffix(text, "/"), u.Scheme+"://"+u.Host) {
		return server{}, false
	}
	standard, known := map[string]string{"ldap": "389", "ldaps": "636"}[u.Scheme]
	port := cmp.Or(u.Port(), standard)
	number, err := strconv.ParseUint(port, 10, 16)
	s := server{url: text, host: u.Hostname(), address: net.JoinHostPort(u.Hostname(), port), startTLS: u.Scheme == "ldap"}
	return s, known && err == nil && number > 0
}

func toRoles(names []string) (roles []entity.Role) {
	for _, name := range names {
		roles = append(roles, entity.Role(name))
	}
	return roles
}

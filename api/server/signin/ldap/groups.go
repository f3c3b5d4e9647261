package ldap

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/service/users"
)

const (
	// maxGroups limits a user's direct and nested groups. Active Directory itself allows about as many.
	maxGroups = 1000
	// maxDepth limits nesting. A user's direct groups are at depth 1.
	maxDepth = 16
	// groupsPerSearch limits the size of a filter.
	groupsPerSearch = 50
)

// assignRoles sets a user's roles from their groups, or denies the user if the groups exceed the limits.
func (d *Directory) assignRoles(c *conn, entry *goldap.Entry, user *users.DirectoryUser) error {
	if len(d.cfg.RoleMapping) > 0 {
		groups, err := c.groupsOf(entry)
		if errors.Is(err, errTooMany) {
			user.Denied = causeGroups
			return nil
		}
		if err != nil {
			return err
		}
		var mapped []string
		if mapped, user.Presumed, err = d.mappedGroups(c, user.Subject, groups); err != nil {
			return err
		}
		for _, group := range mapped {
			user.Roles = append(user.Roles, toRoles(d.cfg.RoleMapping[group])...)
		}
	}
	if len(user.Roles) == 0 {
		user.Roles = toRoles(d.cfg.DefaultRoles)
	}
	slices.Sort(user.Roles)
	user.Roles = slices.Compact(user.Roles)
	return nil
}

// groupsOf returns the folded DNs of a user's direct and nested groups. It searches one level of nesting at a time,
// which needs neither the memberOf attribute nor a vendor's matching rule.
func (c *conn) groupsOf(user *goldap.Entry) (map[string]bool, error) {
	groups := map[string]bool{}
	level := []string{c.memberFilter(user.DN) + c.implicitMemberFilter(user)}
	for depth := 1; len(level) > 0; depth++ {
		var next []string
		for members := range slices.Chunk(level, groupsPerSearch) {
			filter := "(&" + c.cfg.GroupFilter + "(|" + strings.Join(members, "") + "))"
			entries, err := c.search(c.cfg.GroupBaseDN, goldap.ScopeWholeSubtree, filter, maxGroups, noAttributes)
			if err != nil {
				return nil, err
			}
			for _, group := range entries {
				dn, err := foldDN(group.DN)
				if err != nil { // such a group cannot be mapped, but can be nested in one that is
					dn = group.DN
				}
				if groups[dn] { // a cycle, or a second path to the same group
					continue
				}
				if len(groups) == maxGroups || depth > maxDepth {
					return nil, errTooMany
				}
				groups[dn] = true
				next = append(next, c.memberFilter(group.DN))
			}
		}
		level = next
	}
	return groups, nil
}

// memberFilter returns alternative conditions that match the groups that list a DN.
func (c *conn) memberFilter(dn string) string {
	if c.cfg.ActiveDirectory {
		return equals("member", dn)
	}
	return equals("member", dn) + equals("uniqueMember", dn)
}

// implicitMemberFilter matches a user's groups that do not list the user's plain DN: the primary group in Active
// Directory, and elsewhere POSIX groups and those that add a unique identifier to the DN.
func (c *conn) implicitMemberFilter(user *goldap.Entry) string {
	if !c.cfg.ActiveDirectory {
		var filter strings.Builder
		for _, uid := range valuesOf(user, "uid") {
			filter.WriteString(equals("memberUid", uid))
		}
		for _, id := range valuesOf(user, "x500UniqueIdentifier") { // RFC 4517 section 3.3.21
			filter.WriteString(equals("uniqueMember", user.DN+"#"+id))
		}
		return filter.String()
	}
	// The group's SID is the user's SID with the last four bytes, the relative ID, replaced.
	const ridBytes = 4
	sid := []byte(valueOf(user, "objectSid"))
	rid, err := strconv.ParseUint(valueOf(user, "primaryGroupID"), 10, 32)
	if err != nil || len(sid) <= ridBytes {
		return ""
	}
	return equals("objectSid", string(binary.LittleEndian.AppendUint32(slices.Clone(sid[:len(sid)-ridBytes]), uint32(rid))))
}

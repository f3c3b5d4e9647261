package ldap

import (
	"maps"
	"slices"
	"sync"
	"time"

	goldap "github.com/go-ldap/ldap/v3"
)

// mapping holds what a Directory has learned about the groups of Config.RoleMapping, which it names by their configured
// DNs. It is safe for concurrent use.
type mapping struct {
	mu sync.Mutex
	// stored has each group's folded DN as the server spells it. It is nil before the groups were first read, and is
	// replaced, not modified.
	stored map[string]string
	// seen has the time at which the directory last confirmed each membership.
	seen map[membership]time.Time
}

type membership struct{ subject, group string }

// readGroups reads the mapped groups, and returns their folded DNs and the groups that are missing or unreadable. The
// server resolves each configured DN, so its own matching rules decide which entry is meant.
func (d *Directory) readGroups(c *conn) (stored map[string]string, missing []string, err error) {
	stored = map[string]string{}
	for _, group := range slices.Sorted(maps.Keys(d.cfg.RoleMapping)) {
		dn, err := c.readGroup(group)
		if err != nil {
			return nil, nil, err
		}
		if dn == "" {
			dn, missing = group, append(missing, group)
		}
		if stored[group], err = foldDN(dn); err != nil {
			stored[group] = dn
		}
	}
	d.mapping.mu.Lock()
	defer d.mapping.mu.Unlock()
	d.mapping.stored = stored
	maps.DeleteFunc(d.mapping.seen, func(_ membership, at time.Time) bool { return !d.withinGrace(at) })
	return stored, missing, nil
}

// readGroup returns a group's DN as the server spells it. It returns "" if the group does not exist, does not match the
// group filter, or hides its members from the service account.
func (c *conn) readGroup(dn string) (string, error) {
	entries, err := c.search(dn, goldap.ScopeBaseObject, c.cfg.GroupFilter, 1, []string{"objectClass"})
	if len(entries) == 1 && !c.cfg.ActiveDirectory {
		// This filter matches an empty group too, but is undefined without permission to search the attribute (RFC 4511
		// section 4.5.1.7).
		present := "(" + memberAttribute(entries[0]) + "=*)"
		entries, err = c.search(dn, goldap.ScopeBaseObject, "(|"+present+"(!"+present+"))", 1, noAttributes)
	}
	switch {
	case err != nil && !isRefusal(err):
		return "", err
	case len(entries) == 0:
		return "", nil
	}
	return entries[0].DN, nil
}

// memberAttribute returns the attribute in which a group's object class lists the members.
func memberAttribute(group *goldap.Entry) string {
	switch {
	case hasValue(group, "objectClass", "groupOfNames", "groupOfMembers"):
	case hasValue(group, "objectClass", "groupOfUniqueNames"):
		return "uniqueMember"
	case hasValue(group, "objectClass", "posixGroup"):
		return "memberUid"
	}
	return "member"
}

// mappedGroups returns the mapped groups of a user who is a member of the groups with the given folded DNs. A group
// that has become missing or unreadable says nothing about its former members, so they keep it for the grace period;
// presumed reports that case.
func (d *Directory) mappedGroups(
	c *conn, subject string, dns map[string]bool,
) (list []string, presumed bool, err error) {
	d.mapping.mu.Lock()
	stored := d.mapping.stored
	d.mapping.mu.Unlock()
	if stored == nil {
		if stored, _, err = d.readGroups(c); err != nil {
			return nil, false, err
		}
	}
	for group, dn := range stored {
		m := membership{subject, group}
		switch {
		case dns[dn]:
			d.mapping.record(m, time.Now())
			list = append(list, group)
		case d.withinGrace(d.mapping.lastSeen(m)):
			readable, err := c.readGroup(group)
			if err != nil {
				return nil, false, err
			}
			if readable == "" {
				list, presumed = append(list, group), true
			} else {
				d.mapping.record(m, time.Time{})
			}
		}
	}
	return list, presumed, nil
}

func (d *Directory) withinGrace(t time.Time) bool { return time.Since(t) < d.cfg.OutageGrace }

func (m *mapping) record(key membership, at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen[key] = at
}

func (m *mapping) lastSeen(key membership) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seen[key]
}

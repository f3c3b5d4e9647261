package state

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

// nameFilter reports whether a report on a backup may include the names in a tenant. A nil filter allows all.
type nameFilter func(tenant string) bool

func (f nameFilter) hides(tenant string) bool { return f != nil && tenant != "" && !f(tenant) }

// LimitNames makes the reports on the backup withhold the names in each tenant for which visible returns false. That
// includes key version IDs and application IDs, which contain names. It does not affect a restore.
func (b *Backup) LimitNames(visible func(tenant string) bool) { b.names = visible }

// describe formats a line of a report about a record of a tenant. If the tenant's names are hidden, it withholds every
// string argument, so that a new message cannot reveal a name by oversight, and names only the tenant.
func (f nameFilter) describe(tenant, tenantName, format string, args ...any) string {
	if !f.hides(tenant) {
		return fmt.Sprintf(format, args...)
	}

	args = slices.Clone(args)
	for i, arg := range args {
		if text, ok := arg.(string); ok && text == tenant {
			args[i] = tenantName
		} else if ok {
			args[i] = entity.Withheld
		}
	}

	line := fmt.Sprintf(format, args...)
	if !strings.Contains(format, "tenant %s") {
		line += " (tenant " + tenantName + ")"
	}
	return line
}

// tenantName returns the name of a tenant in the first view that has it, or else its ID.
func tenantName(id string, views ...*View) string {
	for _, v := range views {
		if t := v.Tenant(id).Record(); t != nil {
			return t.Name
		}
	}
	return id
}

package console

import (
	"context"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// lastUseTimeout keeps an unreachable node or a busy audit log from blocking a list.
const lastUseTimeout = 3 * time.Second

// addLastUse adds a column with the month of each row's last cryptographic operation, for users who may read the audit
// log. subjects holds the ID for each row. A failure only adds a note.
func addLastUse(v *request, t *table, subjects []string) {
	if len(subjects) == 0 || !v.can(rbac.SearchAudit) {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, lastUseTimeout)
	defer cancel()
	found, err := v.api.AuditUsage(ctx, wire.AuditUsageQuery{Subjects: strings.Join(subjects, ","), Recent: true})
	if err != nil || found.Since == "" {
		t.Note = "Last use is not shown because the audit log could not be read."
		return
	}
	months := map[string]string{}
	for _, u := range found.Usage {
		if u.Calls > 0 {
			months[u.Subject] = max(months[u.Subject], u.Month)
		}
	}
	t.Columns = append(t.Columns, "Last use")
	for i, id := range subjects {
		used := text("none found")
		if month, err := time.Parse("2006-01", months[id]); err == nil {
			used = text(month.Format("Jan 2006"))
		}
		t.Rows[i] = append(t.Rows[i], used)
	}
	nodes := "all nodes"
	if len(found.Missing) > 0 {
		nodes = "all but " + plural(len(found.Missing), "unavailable node")
	}
	t.Note = "Last use covers successful cryptographic operations on " + nodes + " since " + timeCell(found.Since).Text +
		". It omits access to secrets and KMIP objects."
}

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

// addLastUse adds a column with each row's last use of a key or a secret, for users who may read the audit
// log. subjects holds the ID for each row. A failure only adds a note.
func addLastUse(v *request, t *table, subjects []string) {
	if len(subjects) == 0 || !v.can(rbac.SearchAudit) {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, lastUseTimeout)
	defer cancel()

	found, err := v.api.AuditUsage(ctx, wire.AuditUsageQuery{Subjects: strings.Join(subjects, ","), GroupBy: "subject", Recent: true})
	if err != nil || found.Since == "" {
		t.Note = "Last use is not shown because the audit log could not be read."
		return
	}

	last := map[string]string{}
	for i := range found.Usage {
		u := &found.Usage[i]
		last[u.Subject] = max(last[u.Subject], u.LastUsedAt)
	}

	t.Columns = append(t.Columns, "Last use")
	for i, id := range subjects {
		used := text("none found")
		if last[id] != "" {
			used = timeCell(last[id])
		}
		t.Rows[i] = append(t.Rows[i], used)
	}

	nodes := "all nodes"
	if len(found.Missing) > 0 {
		nodes = "all but " + plural(len(found.Missing), "unavailable node")
	}
	t.Note = "Last use covers cryptographic operations, secrets and KMIP objects on " + nodes + " since " +
		timeCell(found.Since).Text + "."
	if len(found.Warnings) > 0 {
		t.Note += " It may be incomplete: " + strings.Join(found.Warnings, "; ") + "."
	}
}

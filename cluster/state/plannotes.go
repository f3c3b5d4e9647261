package state

import (
	"slices"

	"cryptoserve/engine/record/entity"
)

// note adds a line about a record to a list of the plan, unless the text is empty. The text must contain no names.
func (p *planner) note(list *entity.Listing, t *table, record any, text string) {
	if text == "" {
		return
	}
	list.Count++
	tenant, noun, name := t.describe(record)
	if t.name == tableTenants {
		tenant = ""
	}
	list.Lines = append(list.Lines, p.source.names.describe(tenant, tenantName(tenant, p.result, p.backup.View), noun+" %s "+text, name))
}

// warn is note for a line that must be shown however long the list is.
func (p *planner) warn(list *entity.Listing, t *table, record any, text string) {
	var first entity.Listing
	p.note(&first, t, record, text)
	list.Lines = slices.Concat(first.Lines, list.Lines)
	list.Count++
}

// noteChange reports a write to a current record. Its "next" is nil if the record is revoked.
func (p *planner) noteChange(w write, text string) {
	record := w.next
	if record == nil {
		record = w.old
	}
	p.note(&p.plan.Changed, w.table, record, text)
}

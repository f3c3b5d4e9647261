package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
	"cryptoserve/engine/record/entity"
)

// Each function here adds an entry about a record to the plan, unless the text is empty. The text completes the
// sentence "the record ...". It is a format without arguments, and must contain no names except through mention.

// restoredAsIs is the text for a record that comes back with nothing to point out.
const restoredAsIs = "is restored"

// mention prepares a name in a tenant for use in such a text. It withholds what the plan's reader may not see.
func (p *planner) mention(tenant, name string) string {
	if p.source.names.hides(tenant) {
		return entity.Withheld
	}
	return strings.ReplaceAll(name, "%", "%%")
}

// note adds an entry without values.
func (p *planner) note(list *entity.Listing, t *table, record any, text string) {
	effect := entity.PlanStops
	switch {
	case list == &p.plan.Skipped:
		effect = entity.PlanRepeat
	case list == &p.plan.Kept:
		effect = entity.PlanKept
	case list == &p.plan.Changed: // nothing shows that the change is harmless
	case t.name == tablePolicies || t.name == tableClusterSettings: // adding these restricts current clients
	case text == restoredAsIs:
		effect = entity.PlanAdded
	default:
		effect = entity.PlanChanged
	}

	p.report(list, effect, t, record, text)
}

// review is note for a preserved state that the operator may have to change.
func (p *planner) review(t *table, record any, text string) {
	p.report(&p.plan.Kept, entity.PlanRepeat, t, record, text)
}

// warn is note for a rare entry that must be shown however long the list is.
func (p *planner) warn(list *entity.Listing, t *table, record any, text string) {
	p.highlight(list, entity.PlanStops, t, record, text)
}

// highlight is warn for any effect.
func (p *planner) highlight(list *entity.Listing, effect entity.PlanEffect, t *table, record any, text string) {
	var first entity.Listing
	p.report(&first, effect, t, record, text)
	for i := range first.Entries {
		first.Entries[i].Urgent = true
	}

	list.Lines = slices.Insert(list.Lines, 0, first.Lines...)
	list.Entries = slices.Insert(list.Entries, 0, first.Entries...)
	list.Count += first.Count
}

// noteChange reports a write to a current record, with its values. Its "next" is nil if the record is revoked.
func (p *planner) noteChange(w write, text string) {
	if w.next == nil || text == "" || p.emit != nil {
		p.note(&p.plan.Changed, w.table, w.old, text)
		return
	}

	changes := diff.Of([]command.Write{{Old: w.old, New: w.next}})
	phrase, stops := diff.Consequence(changes)
	if !strings.Contains(text, strings.TrimPrefix(phrase, "is ")) {
		text += ", so it " + phrase
	}

	effect := entity.PlanChanged
	if stops {
		effect = entity.PlanStops
	}
	p.report(&p.plan.Changed, effect, w.table, w.next, text, changes...)
}

func (p *planner) report(
	list *entity.Listing, effect entity.PlanEffect, t *table, record any, text string, changes ...diff.Change,
) {
	if text == "" {
		return
	}

	list.Count++
	if p.emit != nil { // nothing reads the plan of a running restore
		return
	}

	tenant, noun, name := t.describe(record)
	position := p.plan.Totals[effect].Add(noun)
	if list.Count > entity.ListingMax && !p.Detail.Lists(effect, position) {
		return
	}

	e := entity.PlanEntry{Effect: effect, Kind: noun, Name: name, Changes: p.visibleValues(changes)}
	e.Tenant = tenantName(tenant, p.result, p.backup.View)
	if t.name == tableTenants {
		tenant = ""
	}
	if p.source.names.hides(tenant) {
		e.Name = entity.Withheld
	}
	e.Text = p.source.names.describe(tenant, e.Tenant, noun+" %s "+text, name) + describeValues(e.Changes)

	list.Lines = append(list.Lines, e.Text)
	list.Entries = append(list.Entries, e)
}

// visibleValues withholds what the audit log would not show to the plan's reader: any value may contain a name, and so
// may the part of a field after a dot.
func (p *planner) visibleValues(changes []diff.Change) (visible []entity.FieldChange) {
	for i := range changes {
		c := &changes[i]
		v := entity.FieldChange{Field: c.Field, Old: c.Old, New: c.New}
		if !c.Shared && p.source.names.hides(c.Tenant) {
			v.Field, _, _ = strings.Cut(c.Field, ".")
			v.Old = entity.Withheld
			v.New = entity.Withheld
		}
		visible = append(visible, v)
	}
	return slices.Compact(visible)
}

// describeValues returns the end of an entry's text. It shortens what would not fit on a screen.
func describeValues(changes []entity.FieldChange) string {
	const maxFields, maxRunes = 20, 100
	if len(changes) == 0 {
		return ""
	}

	short := func(value string) string {
		value = strings.Join(strings.Fields(value), " ")
		if runes := []rune(value); len(runes) > maxRunes {
			return string(runes[:maxRunes]) + "..."
		}
		return cmp.Or(value, "(none)")
	}

	var parts []string
	for _, c := range changes[:min(len(changes), maxFields)] {
		parts = append(parts, fmt.Sprintf("%s: %s -> %s", c.Field, short(c.Old), short(c.New)))
	}
	if len(changes) > maxFields {
		parts = append(parts, fmt.Sprintf("and %d more", len(changes)-maxFields))
	}

	return " [" + strings.Join(parts, "; ") + "]"
}

// Package diff describes writes to the replicated state as old and new values for the audit log.
//
// Only the fields that this package lists reach the log. A secret is listed as hidden, which records that it changed
// but nothing about its value. A test fails for any field of a record that is neither listed nor explicitly ignored.
package diff

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/redact"
)

// Hidden is recorded in place of a secret.
const Hidden = "(hidden)"

// Change is a changed field, and the tenant that its object belongs to.
type Change struct {
	audit.Change
	Tenant string // empty for the appliance's own objects
	// Shared marks the fields of a tenant's object that operators manage, and may therefore see.
	Shared bool
	// Routine marks objects that every login or token refresh writes.
	Routine bool
}

// Of returns the fields that differ between the old and the new record of each write.
func Of(writes []command.Write) []Change { return Append(nil, writes) }

// Append is like Of, but appends to changes.
func Append(changes []Change, writes []command.Write) []Change {
	for _, w := range writes {
		before, after := describe(w.Old), describe(w.New)
		for i := range max(len(before), len(after)) {
			changes = appendChanges(changes, at(before, i), at(after, i))
		}
	}
	return changes
}

// WithoutCredentials withholds the credentials that a user pasted into a name or a value.
func WithoutCredentials(c audit.Change) audit.Change {
	for _, s := range [...]*string{&c.ID, &c.Name, &c.Field, &c.Old, &c.New} {
		*s = redact.Credentials(*s)
	}
	return c
}

func at(objects []*object, i int) *object {
	if i < len(objects) {
		return objects[i]
	}
	return &object{}
}

func appendChanges(changes []Change, before, after *object) []Change {
	o := after
	if o.kind == "" {
		o = before
	}
	add := func(field, old, next string) {
		changes = append(changes, Change{
			Change: WithoutCredentials(audit.Change{Object: o.kind, ID: o.id, Name: o.name, Field: field, Old: old, New: next}),
			Tenant: cmp.Or(after.tenant, before.tenant), Shared: o.shared, Routine: o.routine,
		})
	}
	if before.kind != after.kind {
		add("exists", yesNo(before.kind != ""), yesNo(after.kind != ""))
	}
	for _, field := range after.order {
		if old, next := before.values[field], after.values[field]; old != next {
			add(field, old.text, next.text)
		}
	}
	for _, field := range before.order {
		if _, kept := after.values[field]; !kept {
			add(field, before.values[field].text, "")
		}
	}
	return changes
}

// object is the auditable view of a record. It has no entry for a field that is unset.
type object struct {
	kind, id, name, tenant string
	shared, routine        bool

	order  []string
	values map[string]value
}

type value struct {
	text   string
	secret string // compared, but never recorded
}

func newObject(kind, tenant, id, name string) *object {
	return &object{kind: kind, tenant: tenant, id: id, name: name, values: map[string]value{}}
}

func (o *object) put(field string, v value) {
	if v.text != "" {
		o.order, o.values[field] = append(o.order, field), v
	}
}

// set adds a string, a number or an enumeration, unless it is zero.
func set[T comparable](o *object, field string, v T) {
	if zero := *new(T); v != zero {
		o.put(field, value{text: fmt.Sprint(v)})
	}
}

// list adds a comma-separated list.
func list[T any](o *object, field string, items []T) {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = redact.Credentials(fmt.Sprint(item)) // separately, or a truncated private key would hide later items
	}
	set(o, field, strings.Join(texts, ","))
}

// sorted adds a list whose order has no meaning.
func sorted[T cmp.Ordered](o *object, field string, items []T) {
	list(o, field, slices.Sorted(slices.Values(items)))
}

// flag adds a boolean. Unlike other zero values, false is recorded.
func (o *object) flag(field string, b bool) { set(o, field, yesNo(b)) }

// mark adds a boolean that is rarely true.
func (o *object) mark(field string, b bool) {
	if b {
		o.flag(field, b)
	}
}

// note adds free text, into which a user may have pasted a password. A name loses only exact credential formats.
func (o *object) note(field, text string) { o.put(field, value{redact.Text(text), text}) }

// time adds a time in Unix milliseconds.
func (o *object) time(field string, ms int64) {
	if ms != 0 {
		set(o, field, time.UnixMilli(ms).UTC().Format(time.RFC3339Nano))
	}
}

// hidden adds a secret.
func (o *object) hidden(field, secret string) {
	if secret != "" {
		o.put(field, value{Hidden, secret})
	}
}

// fingerprint returns the SHA-256 of a public key or certificate, or "" if there is none.
func fingerprint(public []byte) string {
	if len(public) == 0 {
		return ""
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256(public))
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

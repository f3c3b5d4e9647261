package diff

import (
	"slices"
	"strconv"
	"strings"
)

// consequences says which changes can make a request fail that succeeds now, the gravest first. A field such as
// "grants.NAME" is listed as "grants". The phrases contain no values, so any operator may read them.
var consequences = []struct {
	fields []string
	when   func(old, next string) bool
	phrase string
}{
	{[]string{"exists"}, becomes("no"), "is revoked"},
	{[]string{"revoked", "keys_revoked"}, becomes("yes"), "is revoked"},
	{[]string{"deleted", "removed", "pruned"}, becomes("yes"), "is deleted"},
	{[]string{"destroyed", "erased"}, becomes("yes"), "is destroyed"},
	{[]string{"destroyed_at"}, isSet, "is destroyed"},
	{[]string{"destroy_at"}, isSet, "is scheduled for destruction"},
	{[]string{"delete_at"}, isSet, "is scheduled for deletion"},
	{[]string{"deleted_at"}, isSet, "is deleted"},
	{[]string{"status"}, becomes("disabled"), "is disabled"},
	{[]string{"disabled", "disabled_by_admin", "departed"}, becomes("yes"), "is disabled"},
	{[]string{"withdrawn"}, becomes("yes"), "is withdrawn"},
	{[]string{"certified"}, wasSet, "cannot sign after a rotation"},
	{[]string{"names"}, losesItem, "loses a name, as after a ReKey"},
	{[]string{"state"}, func(_, next string) bool { return next != "active" }, "is not active"},
	{[]string{"name", "former_name", "former_context"}, always, "has another name"},
	{[]string{"grants"}, losesItem, "loses permissions"},
	{[]string{"roles"}, losesAction, "loses permissions"},
	{
		[]string{"password", "passkeys", "key_id", "public_key", "certificate", "kmip_certificate", "client_keys"},
		wasSet, "loses a credential",
	},
	{[]string{"keys"}, losesItem, "loses a credential"},
	{[]string{"tokens_revoked_at"}, isSet, "loses its tokens"},
	{[]string{"minimum_version", "minimum_version_floor", "min_encryption_version"}, rises, "rejects older versions"},
	{[]string{"active_key"}, becomes(""), "has no active version"}, // a rotation that clients notice is a choice
}

// harmless lists the fields that no request depends on.
var harmless = []string{
	"created_at", "created_by", "description", "display_name", "email", "examples", "issued_by", "label", "labels",
	"message", "password_set_by", "reason", "recovered", "recreated", "revocation_message", "rotate_after",
	"rotation_days", "rotation_seconds", "set_by", "grant_paths",
}

// Consequence reports whether the changes of one record can make a request fail. In doubt, they can. If it is known
// how, the phrase completes the sentence "the record ...".
func Consequence(changes []Change) (phrase string, stops bool) {
	gravest := len(consequences)
	for i := range changes {
		c := &changes[i]
		field, _, _ := strings.Cut(c.Field, ".")
		known := slices.Contains(harmless, field)
		if c.Object == "policy" { // enabling a policy restricts, and disabling it does not
			stops = stops || !known
			continue
		}
		for rank, rule := range consequences {
			if !slices.Contains(rule.fields, field) {
				continue
			}
			known = true
			if rule.when(c.Old, withWiderGrants(c, changes)) {
				gravest = min(gravest, rank)
			}
		}
		stops = stops || !known
	}
	if gravest < len(consequences) {
		return consequences[gravest].phrase, true
	}
	return "", stops
}

func always(_, _ string) bool   { return true }
func isSet(_, next string) bool { return next != "" }
func wasSet(old, _ string) bool { return old != "" }

func becomes(value string) func(old, next string) bool {
	return func(_, next string) bool { return next == value }
}

func losesItem(old, next string) bool {
	remaining := strings.Split(next, ",")
	isLost := func(item string) bool { return !slices.Contains(remaining, item) }
	return old != "" && slices.ContainsFunc(strings.Split(old, ","), isLost)
}

func rises(old, next string) bool {
	from, _ := strconv.Atoi(old) // an unset number is 0
	to, _ := strconv.Atoi(next)
	return to > from
}

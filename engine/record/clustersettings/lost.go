package clustersettings

import (
	"crypto/rand"
	"slices"
	"strings"
)

// Settings whose master key is missing are known only in their Public form. A secret that reads Redacted is lost, and
// that word must never be used in its place.

func (f field) isLost() bool { return contents[f.path].Secret && f.value() == Redacted }

// LostSecrets returns the fields whose secret is lost, such as audit.sinks[siem].token.
func (v Values) LostSecrets() (fields []string) {
	v.walk(func(f field) {
		if f.isLost() {
			fields = append(fields, f.id)
		}
	})
	return fields
}

// WithSecretsOf returns v with the secrets that it has lost and that other has. It takes a secret only if it goes to
// the same server, and the function unchanged accepts its field.
func (v Values) WithSecretsOf(other Values, unchanged func(field string) bool) Values {
	known := other.leaves()
	next := v.clone()
	next.walk(func(f field) {
		source, found := known[f.id]
		if !found || !f.isLost() || !unchanged(f.id) {
			return
		}

		moved := func(name string) bool { return !equal(f.parent[name], source.parent[name]) }
		if !slices.ContainsFunc(destinations, moved) {
			f.parent[f.name] = source.value()
		}
	})
	return next
}

// Without returns v without the list entries that have the given fields from LostSecrets. A secret outside a list gets a
// random value, because a node would replace an unset one with the older secret from its initial setup.
func (v Values) Without(lost []string) Values {
	next := v.clone()
	for _, field := range lost {
		if end := strings.LastIndex(field, "]"); end >= 0 {
			next.RemoveEntry(field[:end+1])
		} else {
			next[field] = rand.Text() + rand.Text()
		}
	}
	return next
}

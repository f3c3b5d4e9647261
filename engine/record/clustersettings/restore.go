package clustersettings

import (
	"bytes"
	"slices"
)

// A part is the unit in which a restore tracks changes: a key, or an entry of a list, such as sign_in.providers[corp].

// access says how a setting admits callers, and thereby which of its lost changes a restore applies.
type access uint8

const (
	admitsNobody   access = iota + 1 // a lost change is only reported
	admitsIfOn                       // a switch or a port
	admitsItems                      // a list of trusted addresses
	admitsEntries                    // a list of trusted servers
	admitsBySecret                   // a credential
)

// Part returns the name of the part for an entry of a list.
func Part(key, entry string) string { return key + "[" + entry + "]" }

func equal(a, b any) bool { return bytes.Equal(encode(a), encode(b)) }

func entriesOf(key string, value any) map[string]any {
	entries := map[string]any{}
	list, _ := value.([]any)
	for i, name := range EntryNames(list) {
		entries[Part(key, name)] = list[i]
	}
	return entries
}

// ChangedParts returns the sorted parts that differ between v and next.
func (v Values) ChangedParts(next Values) (parts []string) {
	for _, key := range v.Changed(next) {
		parts = append(parts, key)
		if k, _ := Lookup(key); !k.List {
			continue
		}
		before, after := entriesOf(key, v[key]), entriesOf(key, next[key])
		for _, name := range slices.Concat(EntryNames(v[key]), EntryNames(next[key])) {
			if part := Part(key, name); !equal(before[part], after[part]) {
				parts = append(parts, part)
			}
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// Restrict returns v without the access that lost changes have removed from a backup's settings. The keys of "lost" are
// the parts that those changes touched. A value is true if the cluster has changed the part too.
func (v Values) Restrict(backup Values, lost map[string]bool) Values {
	next, backup := v.clone(), backup.clone()
	for _, k := range Keys {
		diverged, isLost := lost[k.Name]
		current, other := next[k.Name], backup[k.Name]
		switch {
		case k.access == admitsEntries && current != nil:
			next[k.Name] = restrictEntries(k.Name, current, other, lost)
		case !isLost || k.access == admitsNobody:
		case current == nil:
			// The nodes may use a value from their initial setup, which only an explicit one replaces.
			if other != nil && !diverged {
				next[k.Name] = other
			}
		case k.access == admitsItems:
			items, _ := current.([]any)
			kept, _ := other.([]any)
			next[k.Name] = slices.DeleteFunc(items, func(item any) bool {
				return !slices.ContainsFunc(kept, func(o any) bool { return equal(item, o) })
			})
		case k.access == admitsIfOn && !isOff(current) && other == nil:
			delete(next, k.Name)
		case k.access == admitsIfOn && !isOff(current) && isOff(other),
			k.access == admitsBySecret && other != nil && other != "" && !diverged:
			next[k.Name] = other
		}
	}
	return next
}

func isOff(value any) bool { return value == false || value == "" || value == "off" }

// restrictEntries never combines two versions of an entry, because fewer fields can admit more callers: without a role
// mapping, users keep their roles. It removes an entry that both sides have changed differently.
func restrictEntries(key string, current, backup any, lost map[string]bool) []any {
	here, there, next := entriesOf(key, current), entriesOf(key, backup), []any{}
	for _, name := range EntryNames(current) {
		part := Part(key, name)
		switch diverged, isLost := lost[part]; {
		case !isLost || equal(here[part], there[part]):
			next = append(next, here[part])
		case !diverged && there[part] != nil:
			next = append(next, there[part])
		}
	}
	return next
}

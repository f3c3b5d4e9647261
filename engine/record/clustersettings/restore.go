package clustersettings

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// A part is the unit in which a restore tracks changes: a key, or an element of a list, such as
// sign_in.providers[corp] or proxies[10.0.0.1].

// access says how a setting admits callers, and thereby which of its lost changes Restrict applies.
type access uint8

const (
	admitsNobody   access = iota + 1 // a lost change is only reported
	admitsIfOn                       // a switch or a port
	admitsItems                      // a list of trusted addresses
	admitsEntries                    // a list of trusted servers
	admitsBySecret                   // a credential
	weakensIfOn                      // like admitsIfOn, but Restrict never turns it on
)

// Part returns the name of the part for an entry of a list.
func Part(key, entry string) string { return key + "[" + entry + "]" }

func equal(a, b any) bool { return bytes.Equal(encode(a), encode(b)) }

// elements returns the parts of a list in order, and their values. Other values have none.
func elements(key string, value any) (parts []string, values map[string]any) {
	list, _ := value.([]any)
	values = map[string]any{}
	for i, item := range list {
		part := Part(key, fmt.Sprint(item))
		if entry, ok := item.(map[string]any); ok {
			part = Part(key, entryName(entry, i))
		}
		parts, values[part] = append(parts, part), item
	}
	return parts, values
}

// RemoveEntry removes a part from its list. It does nothing if the part is a key, or is missing.
func (v Values) RemoveEntry(part string) {
	key, _, _ := strings.Cut(part, "[")
	parts, _ := elements(key, v[key])
	if i := slices.Index(parts, part); i >= 0 {
		v[key] = slices.Delete(slices.Clone(v[key].([]any)), i, i+1)
	}
}

// ChangedParts returns the sorted parts that differ between v and next.
func (v Values) ChangedParts(next Values) (parts []string) {
	for _, key := range v.Changed(next) {
		parts = append(parts, key)
		old, before := elements(key, v[key])
		added, after := elements(key, next[key])
		for _, part := range slices.Concat(old, added) {
			if !equal(before[part], after[part]) {
				parts = append(parts, part)
			}
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// Recover is like Restrict, but takes whole each setting that only the backup has changed. So it does with the entries
// of a list that admits nobody. In other lists, the cluster's removal of an entry from initial setup leaves no stamp.
func (v Values) Recover(backup Values, lost map[string]bool) Values {
	next, backup := v.Restrict(backup, lost), backup.clone()
	for _, k := range allKeys {
		switch diverged, isLost := lost[k.Name]; {
		case !isLost:
		case !diverged && backup[k.Name] == nil:
			delete(next, k.Name)
		case !diverged:
			next[k.Name] = backup[k.Name]
		case k.List && k.access == admitsNobody && next[k.Name] != nil:
			next[k.Name] = recoverEntries(k.Name, next[k.Name], backup[k.Name], lost)
		}
	}
	return next
}

func recoverEntries(key string, current, backup any, lost map[string]bool) []any {
	parts, here := elements(key, current)
	added, there := elements(key, backup)
	added = slices.DeleteFunc(added, func(part string) bool { return here[part] != nil })
	next := []any{}
	for _, part := range slices.Concat(parts, added) {
		entry := here[part]
		if diverged, isLost := lost[part]; isLost && !diverged {
			entry = there[part]
		}
		if entry != nil {
			next = append(next, entry)
		}
	}
	return next
}

// Restrict returns v without the access that lost changes have removed from a backup's settings. The keys of "lost" are
// the parts that those changes touched. A value is true if the cluster has changed the part too.
func (v Values) Restrict(backup Values, lost map[string]bool) Values {
	next, backup := v.clone(), backup.clone()
	for _, k := range Keys {
		diverged, isLost := lost[k.Name]
		current, other := next[k.Name], backup[k.Name]
		isOn := (k.access == admitsIfOn || k.access == weakensIfOn) && !isOff(current)
		switch {
		case k.access == admitsEntries && current != nil:
			next[k.Name] = restrictEntries(k.Name, current, other, lost)
		case k.access == admitsItems && current != nil:
			next[k.Name] = restrictItems(k.Name, current, other, lost)
		case !isLost || k.access == admitsNobody, k.access == weakensIfOn && other == true:
		case current == nil:
			// The nodes may use a value from their initial setup, which only an explicit one replaces.
			if other != nil && !diverged {
				next[k.Name] = other
			}
		case isOn && other == nil:
			delete(next, k.Name)
		case isOn && isOff(other),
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
	parts, here := elements(key, current)
	_, there := elements(key, backup)
	next := []any{}
	for _, part := range parts {
		switch diverged, isLost := lost[part]; {
		case !isLost || equal(here[part], there[part]):
			next = append(next, here[part])
		case !diverged && there[part] != nil:
			next = append(next, there[part])
		}
	}
	return next
}

// restrictItems applies lost removals. Only then does it add lost addresses, which may replace a wider network,
// and only if the cluster has not changed the list: its removal of an address from initial setup leaves no stamp.
func restrictItems(key string, current, backup any, lost map[string]bool) []any {
	next := restrictEntries(key, current, backup, lost)
	if equal(next, current) || lost[key] {
		return next
	}
	_, here := elements(key, current)
	parts, there := elements(key, backup)
	for _, part := range parts {
		if diverged, isLost := lost[part]; isLost && !diverged && here[part] == nil {
			next = append(next, there[part])
		}
	}
	return next
}

package audit

import (
	"bytes"
	"slices"
	"time"
)

// Identity selects the records of one object. Records hold names, and a name can pass to another object. A record
// therefore belongs to the owner of its key version or, if that is unknown, to whatever had the name at the time.
type Identity struct {
	Context bool     `json:"context,omitempty"` // the names are those of a context, not of a key or another resource
	Names   []Tenure `json:"names"`
	// Own holds the IDs of the object's key versions, and Foreign those of other objects that had its name.
	Own     []string `json:"own,omitempty"`
	Foreign []string `json:"foreign,omitempty"`
	// OtherKinds holds the prefixes of the actions on other kinds of objects, which can have the same name.
	OtherKinds []string `json:"other_kinds,omitempty"`
}

// Tenure is a period in which an object had a name. To is exclusive, and zero if the object still has the name.
type Tenure struct {
	Name string    `json:"name"`
	From time.Time `json:"from"`
	To   time.Time `json:"to,omitzero"`
}

// covers reports whether a record with the name and without a known key version belongs to the object. An object that
// has lost the name lists all its versions, so any other version is a successor's.
func (t *Tenure) covers(at time.Time, keyID []byte) bool {
	return !at.Before(t.From) && (t.To.IsZero() || at.Before(t.To) && !bytes.HasPrefix(keyID, []byte("key_")))
}

func (id *Identity) filter() (f filter) {
	named, indexed := make([]filter, len(id.Names)), true
	for i, t := range id.Names {
		if named[i] = contextFilter(quote(t.Name)); !id.Context {
			named[i] = keyFilter(quote(t.Name), id.Own)
		}
		f.terms, indexed = append(f.terms, named[i].terms...), indexed && len(named[i].terms) > 0
	}
	if !indexed {
		f.terms = nil
	}
	if len(named) == 1 {
		f.needle = named[0].needle
	}
	own, foreign := setOf(id.Own), setOf(id.Foreign)
	f.test = func(line []byte) bool {
		for i := range named {
			if !named[i].matches(line) {
				continue
			}
			keyID, action := textAfter(line, `,"key_id":"`), actionOf(line)
			otherKind := func(prefix string) bool { return bytes.HasPrefix(action, []byte(prefix)) }
			if own[string(keyID)] || usesInItem(line, own) || !foreign[string(keyID)] &&
				id.Names[i].covers(timeOf(line), keyID) && !slices.ContainsFunc(id.OtherKinds, otherKind) {
				return true
			}
		}
		return false
	}
	return f
}

// usesInItem reports whether an item of a batch used one of the key versions.
func usesInItem(line []byte, versions map[string]bool) (uses bool) {
	_, items, more := bytes.Cut(line, []byte(itemsStart))
	for c := (cursor{b: items}); more && !uses && !c.stopped(); more = c.comma() {
		_, last := c.item(nil)
		uses = versions[string(last)]
	}
	return uses
}

func setOf(values []string) map[string]bool {
	set := make(map[string]bool, len(values))
	for _, v := range values {
		set[v] = true
	}
	return set
}

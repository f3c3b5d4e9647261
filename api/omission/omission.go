// Package omission finds the protections that a replacement of a record would weaken by leaving out a member. The server
// and the CLI reject such input, and the Go client adds the explicit values for the members that its caller has cleared.
package omission

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Document is a decoded JSON object. Its numbers are of type json.Number.
type Document = map[string]any

// Parse decodes a JSON object.
func Parse(text []byte) (Document, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()

	var d Document
	err := decoder.Decode(&d)
	return d, err
}

// Of returns the document of a wire type.
func Of(v any) (Document, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return Parse(text)
}

// Member is an omitted member that holds a protection.
type Member struct {
	Path string // such as "grants[0].budget"

	empty  any
	parent Document
	name   string
}

// Detail states the problem and the fix, to follow Path.
func (m Member) Detail() string {
	empty, _ := json.Marshal(m.empty) //nolint:errchkjson // it is a JSON value
	return fmt.Sprintf("is omitted, which would weaken a stored protection; send its current value to keep it, or %s "+
		"to remove it", empty)
}

// Find returns the members whose omission from a request would weaken the stored record. The result is the record that
// the request would store, or nil if every omitted member is cleared. A null counts as omitted, as everywhere in the API.
func Find(request, stored, result Document) []Member {
	return find(place{}, request, stored, result)
}

// Fill adds the explicit empty value to a request for each protection of the stored record that it omits, and
// reports whether there was any.
func Fill(request, stored Document) bool {
	omitted := Find(request, stored, nil)
	for _, m := range omitted {
		m.parent[m.name] = m.empty
	}
	return len(omitted) > 0
}

// place locates an object in a request. Its rule has no list indexes.
type place struct{ path, rule string }

func (p place) member(name string) place {
	if p.path == "" {
		return place{name, name}
	}
	return place{p.path + "." + name, p.rule + "." + name}
}

func find(at place, request, stored, result Document) (found []Member) {
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		member := at.member(name)

		switch sent := request[name].(type) {
		case nil:
			if weakens(member.rule, stored[name], result[name]) {
				empty := emptyValue(member.rule, stored[name])
				found = append(found, Member{Path: member.path, empty: empty, parent: request, name: name})
			}
		case Document:
			if !IsEmpty(sent) {
				found = append(found, find(member, sent, object(stored[name]), object(result[name]))...)
			}
		case []any:
			found = append(found, findInList(member, sent, stored[name], result[name])...)
		}
	}
	return found
}

// findInList compares each element of a list with the stored one of the same name.
func findInList(at place, request []any, stored, result any) (found []Member) {
	key := listKeys[at.rule]
	if key == "" {
		return nil
	}

	for i, element := range request {
		sent := object(element)
		name, _ := sent[key].(string)
		here := place{fmt.Sprintf("%s[%d]", at.path, i), at.rule}
		found = append(found, find(here, sent, named(stored, key, name), named(result, key, name))...)
	}
	return found
}

func named(list any, key, name string) Document {
	elements, _ := list.([]any)
	for _, element := range elements {
		if object(element)[key] == name {
			return object(element)
		}
	}
	return nil
}

// object returns v if it is an object, and otherwise nil.
func object(v any) Document {
	d, _ := v.(Document)
	return d
}

// IsEmpty reports whether an object removes all of its members: it has none, or is a budget with a window of 0 seconds.
func IsEmpty(d Document) bool {
	noBudget := d["seconds"] == json.Number("0") && isZero(d["records"]) && isZero(d["bytes"])
	return len(d) == 0 || noBudget
}

package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// limitSet builds the request decoder's table of maximum string lengths.
type limitSet struct {
	problems
	types  *typeSet
	byType map[string]map[string]int // by Go type and JSON member
	open   []*structType             // the types being added, which a recursive type repeats
}

// addRequests adds the request bodies of a document whose types are already defined.
func (s *limitSet) addRequests(doc *node) {
	for _, item := range doc.get("paths").all() {
		for _, op := range item.all() {
			body, _ := op.get("requestBody").resolve()
			schema, _ := body.get("content", jsonType, "schema").resolve()
			if t := s.types.bySchema[schema]; t != nil {
				s.addObject(t, schema)
			}
		}
	}
}

// addObject takes the schema separately, because several schemas can share a type.
func (s *limitSet) addObject(t *structType, schema *node) {
	if slices.Contains(s.open, t) {
		return
	}
	s.open = append(s.open, t)
	defer func() { s.open = s.open[:len(s.open)-1] }()

	for _, f := range t.flatFields() {
		property, _ := schema.get("properties", f.property).resolve()
		for property.get("items") != nil {
			property, _ = property.get("items").resolve()
		}

		switch element := strings.TrimLeft(f.goType, "*[]"); {
		case element == "string":
			s.addString(t.name, f.property, property)
		case s.types.byName[element] != nil:
			s.addObject(s.types.byName[element], property)
		case strings.HasPrefix(element, "map[") && element != "map[string]any":
			s.errorf("the decoder cannot limit the map %s.%s: use a list of objects", t.name, f.property)
		}
	}
}

func (s *limitSet) addString(typeName, member string, schema *node) {
	limit, err := strconv.Atoi(schema.str("maxLength"))
	if err != nil || limit < 1 {
		s.errorf("%s.%s is a string in a request: declare its maxLength", typeName, member)
		return
	}

	if other, known := s.byType[typeName][member]; known && other != limit {
		s.errorf("the schemas that share the type %s differ in the maxLength of %s", typeName, member)
	}

	if s.byType[typeName] == nil {
		s.byType[typeName] = map[string]int{}
	}
	s.byType[typeName][member] = limit
}

func (s *limitSet) check() error { return errors.Join(s.list...) }

const limitsStart = `package codec

import (
	"reflect"

	"cryptoserve/api/wire"
)

// maxLengths holds the maxLength of each string in a request, by wire type and JSON member. For a list, it applies to
// each item.
var maxLengths = map[reflect.Type]map[string]int{
`

func (s *limitSet) source() string {
	var b strings.Builder
	b.WriteString(limitsStart)

	for _, name := range slices.Sorted(maps.Keys(s.byType)) {
		fmt.Fprintf(&b, "reflect.TypeFor[wire.%s](): {\n", name)
		for _, member := range slices.Sorted(maps.Keys(s.byType[name])) {
			fmt.Fprintf(&b, "%q: %d,\n", member, s.byType[name][member])
		}
		b.WriteString("},\n")
	}

	b.WriteString("}\n")
	return b.String()
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// typeConfig holds the contents of wire/overrides.yaml. That file documents the fields.
type typeConfig struct {
	Names       map[string]string            `yaml:"names"`
	Handwritten map[string][]string          `yaml:"handwritten"`
	Layouts     map[string][]string          `yaml:"layouts"`
	Fields      map[string]map[string]string `yaml:"fields"`
}

// structType is a generated struct.
type structType struct {
	name   string
	schema *node
	fields []field
	usedIn string   // first field that has this type, as Type.Field
	roles  []string // such as "the request body of POST /api/v1/keys"
}

// field is a field of a generated struct. An embedded field has a goType but no name. If the embedded type is also
// generated, embedded points to it.
type field struct {
	name, goType string
	property     string
	omit         string // JSON tag option: "omitempty", "omitzero" or ""
	doc          string
	embedded     *structType
}

// flatFields returns the fields of t and those promoted from generated types.
func (t *structType) flatFields() (fields []field) {
	for _, f := range t.fields {
		if f.embedded != nil {
			fields = append(fields, f.embedded.flatFields()...)
		} else if f.property != "" {
			fields = append(fields, f)
		}
	}
	return fields
}

// typeSet builds the types of package wire.
type typeSet struct {
	problems
	config   typeConfig
	structs  []*structType
	byName   map[string]*structType
	bySchema map[*node]*structType
	renamed  map[string]bool // the keys of config.Names that were applied
}

func newTypeSet() *typeSet {
	return &typeSet{byName: map[string]*structType{}, bySchema: map[*node]*structType{}, renamed: map[string]bool{}}
}

func (s *typeSet) addSchemas(doc *node) {
	for name, schema := range doc.get("components", "schemas").all() {
		s.structOf(schema, name)
	}
}

// structOf returns the struct type for a schema, defining it on first use. It returns nil for a schema without
// properties. If the schema is inline and so has no name, key identifies it in the form Type.property.
func (s *typeSet) structOf(schema *node, key string) *structType {
	schema, ref := schema.resolve()
	if schema.get("properties") == nil {
		return nil
	}
	if t := s.bySchema[schema]; t != nil {
		return t
	}
	key = cmp.Or(ref, key)
	parent, property, _ := strings.Cut(key, ".")
	name, renamed := s.config.Names[key]
	if s.renamed[key] = renamed; !renamed {
		name = parent + exportedName(property)
	}
	if t := s.byName[name]; t != nil {
		if !renamed {
			s.errorf("two schemas are both named %s: rename one in %s", name, typeOverrides)
		}
		for property := range schema.get("properties").all() {
			if t.schema.get("properties", property) == nil {
				s.errorf("%s cannot share the type %s, which lacks the property %s", key, name, property)
			}
		}
		s.bySchema[schema] = t
		return t
	}
	t := &structType{name: name, schema: schema}
	s.structs, s.byName[name], s.bySchema[schema] = append(s.structs, t), t, t
	s.defineFields(t)
	return t
}

// defineFields adds the fields of t. The entries that overrides.yaml lists under "layouts" come first, followed by the
// remaining properties in document order.
func (s *typeSet) defineFields(t *structType) {
	properties, covered := t.schema.get("properties"), map[string]bool{}
	for _, entry := range s.config.Layouts[t.name] {
		if properties.get(entry) != nil {
			t.fields, covered[entry] = append(t.fields, s.fieldOf(t, entry)), true
			continue
		}
		f, promoted := field{goType: entry}, s.config.Handwritten[entry]
		if f.embedded = s.structOf(t.schema.root.get("components", "schemas", entry), entry); f.embedded != nil {
			f.goType, promoted = f.embedded.name, f.embedded.schema.get("properties").keys
		}
		if promoted == nil {
			s.errorf("the layout of %s lists %s, which is not a property, a schema or a handwritten type", t.name, entry)
		}
		t.fields = append(t.fields, f)
		for _, property := range promoted {
			covered[property] = true
		}
	}
	paged := false
	for property, schema := range properties.all() {
		if _, ref := schema.resolve(); property == "next" && ref == "Next" {
			paged = true
		} else if !covered[property] {
			t.fields = append(t.fields, s.fieldOf(t, property))
		}
	}
	if paged {
		t.fields = append(t.fields, field{goType: "More"})
	}
}

func (s *typeSet) fieldOf(t *structType, property string) field {
	schema := t.schema.get("properties", property)
	f := field{
		name: exportedName(property), goType: s.goType(schema, t.name+"."+property), property: property, doc: fieldDoc(schema),
	}
	if !slices.Contains(t.schema.strs("required"), property) {
		f.omit = "omitempty"
		if s.byName[f.goType] != nil {
			f.goType = "*" + f.goType
		}
	}
	for word := range strings.FieldsSeq(s.config.Fields[t.name][property]) {
		switch name, isName := strings.CutPrefix(word, "name="); {
		case isName:
			f.name = name
		case word == "omitempty", word == "omitzero":
			f.omit = word
		case word == "always":
			f.omit = ""
		default:
			f.goType = word
		}
	}
	if inner := s.byName[strings.TrimLeft(f.goType, "*[]")]; inner != nil && inner.usedIn == "" {
		inner.usedIn = t.name + "." + f.name
	}
	return f
}

// goType returns the Go type for a schema. The key argument has the same meaning as in structOf.
func (s *typeSet) goType(schema *node, key string) string {
	if t := s.structOf(schema, key); t != nil {
		return t.name
	}
	schema, ref := schema.resolve()
	key = cmp.Or(ref, key)
	switch kind := schema.str("type"); {
	case schema == nil && ref != "":
		s.errorf("the schema %s does not exist", ref)
	case kind == "array":
		return "[]" + s.goType(schema.get("items"), key)
	case kind == "object":
		return "map[string]" + s.goType(schema.get("additionalProperties"), key)
	case kind == "boolean":
		return "bool"
	case kind == "number":
		return "float64"
	case kind == "integer":
		if format := schema.str("format"); slices.Contains([]string{"int32", "int64", "uint32", "uint64"}, format) {
			return format
		}
		return "int"
	case schema.str("contentEncoding") == "base64":
		return "[]byte"
	case kind == "string", schema.get("enum") != nil, schema.get("const") != nil:
		return "string"
	}
	return "any"
}

// fieldDoc returns the description of a property, and the values or the format that it allows.
func fieldDoc(schema *node) string {
	target, _ := schema.resolve()
	doc := schema.str("description")
	if doc == "" && target.get("properties") == nil && target.get("contentEncoding") == nil {
		doc = target.str("description")
	}
	doc = sentence(doc)
	values := append(target.strs("enum"), target.strs("x-extensible-enum")...)
	if values = slices.DeleteFunc(values, func(v string) bool { return v == "" }); len(values) > 0 {
		doc += " One of: " + strings.Join(values, ", ") + "."
	}
	if target.str("format") == "date-time" {
		doc += " An RFC 3339 time."
	}
	return doc
}

// check returns the errors collected so far, plus an error for each override that names an unknown schema, type or
// property.
func (s *typeSet) check() error {
	for _, key := range slices.Sorted(maps.Keys(s.config.Names)) {
		if !s.renamed[key] {
			s.errorf("%s: there is no schema %s", typeOverrides, key)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.config.Layouts)) {
		if s.byName[name] == nil {
			s.errorf("%s: there is no type %s", typeOverrides, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.config.Fields)) {
		for property := range s.config.Fields[name] {
			if t := s.byName[name]; t == nil || t.schema.get("properties", property) == nil {
				s.errorf("%s: there is no property %s.%s", typeOverrides, name, property)
			}
		}
	}
	return errors.Join(s.list...)
}

func (s *typeSet) source() string {
	var b strings.Builder
	b.WriteString("package wire\n")
	for _, t := range s.structs {
		fmt.Fprintf(&b, "\n%stype %s struct {\n", t.doc(), t.name)
		for _, f := range t.fields {
			if f.property == "" {
				fmt.Fprintln(&b, f.goType)
				continue
			}
			tag := strings.TrimSuffix(f.property+","+f.omit, ",")
			fmt.Fprintf(&b, "%s%s %s `json:%q`\n", comment(f.doc), f.name, f.goType, tag)
		}
		b.WriteString("}\n")
	}
	return b.String()
}

// doc returns the doc comment: the description of the schema, and where the type is used.
func (t *structType) doc() string {
	usage := "an object of the API"
	switch {
	case len(t.roles) > 2:
		usage = t.roles[0] + ", and is used by other operations"
	case len(t.roles) > 0:
		usage = strings.Join(t.roles, " and ")
	case t.usedIn != "":
		usage = "used in " + t.usedIn
	}
	return comment(t.name+" is "+usage+".", sentence(t.schema.str("description")))
}

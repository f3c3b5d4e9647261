// Package openapi parses the appliance's OpenAPI document for the console's API reference and generates example request
// bodies.
package openapi

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Document is the subset of an OpenAPI 3.1 document that the console displays.
type Document struct {
	Info struct {
		Description string `yaml:"description"`
	} `yaml:"info"`
	Tags []struct {
		Name string `yaml:"name"`
	} `yaml:"tags"`
	Paths      map[string]map[string]*Operation `yaml:"paths"` // by path and method
	Components struct {
		Schemas    map[string]*Schema    `yaml:"schemas"`
		Parameters map[string]*Parameter `yaml:"parameters"`
	} `yaml:"components"`
}

// Operation is an HTTP method on one path.
type Operation struct {
	ID          string       `yaml:"operationId"`
	Summary     string       `yaml:"summary"`
	Description string       `yaml:"description"`
	Tags        []string     `yaml:"tags"`
	Roles       []string     `yaml:"x-roles"`
	Parameters  []*Parameter `yaml:"parameters"`
	Request     struct {
		Content map[string]struct {
			Schema *Schema `yaml:"schema"`
		} `yaml:"content"`
	} `yaml:"requestBody"`
	Responses map[string]struct {
		Content map[string]struct {
			Schema *Schema `yaml:"schema"`
		} `yaml:"content"`
	} `yaml:"responses"`

	Method, Path string `yaml:"-"`
}

// Parameter is a path, query or header parameter.
type Parameter struct {
	Ref         string  `yaml:"$ref"`
	Name        string  `yaml:"name"`
	In          string  `yaml:"in"`
	Description string  `yaml:"description"`
	Required    bool    `yaml:"required"`
	Schema      *Schema `yaml:"schema"`
}

// Schema is the subset of JSON Schema that the document uses.
type Schema struct {
	Ref         string             `yaml:"$ref"`
	Type        string             `yaml:"type"`
	Format      string             `yaml:"format"`
	Encoding    string             `yaml:"contentEncoding"`
	Description string             `yaml:"description"`
	Enum        []any              `yaml:"enum"`
	OpenEnum    []any              `yaml:"x-extensible-enum"`
	Examples    []any              `yaml:"examples"`
	Minimum     int64              `yaml:"minimum"`
	Required    []string           `yaml:"required"`
	Properties  map[string]*Schema `yaml:"properties"`
	Items       *Schema            `yaml:"items"`
}

// values returns the values that the schema lists, whether or not later versions may add more.
func (s *Schema) values() []any { return slices.Concat(s.Enum, s.OpenEnum) }

// Read parses a YAML document and resolves its parameter references.
func Read(text []byte) (*Document, error) {
	d := new(Document)
	if err := yaml.Unmarshal(text, d); err != nil {
		return nil, err
	}
	for path, methods := range d.Paths {
		for method, o := range methods {
			o.Method, o.Path = strings.ToUpper(method), path
			for i, p := range o.Parameters {
				if of := d.Components.Parameters[refName(p.Ref)]; of != nil {
					o.Parameters[i] = of
				}
			}
		}
	}
	return d, nil
}

func refName(ref string) string { return ref[strings.LastIndex(ref, "/")+1:] }

// Operations returns the operations with the given tag, sorted by path and method.
func (d *Document) Operations(tag string) (list []*Operation) {
	for _, methods := range d.Paths {
		for _, o := range methods {
			if slices.Contains(o.Tags, tag) {
				list = append(list, o)
			}
		}
	}
	slices.SortFunc(list, func(a, b *Operation) int { return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method)) })
	return list
}

// Operation returns the operation with the given ID, or nil.
func (d *Document) Operation(id string) *Operation {
	for _, methods := range d.Paths {
		for _, o := range methods {
			if o.ID == id {
				return o
			}
		}
	}
	return nil
}

const jsonType = "application/json"

// Body returns the schema of the operation's JSON request body, or nil.
func (d *Document) Body(o *Operation) *Schema { return d.resolve(o.Request.Content[jsonType].Schema) }

// Response returns the schema of the operation's successful JSON response, or nil.
func (d *Document) Response(o *Operation) *Schema {
	for status, r := range o.Responses {
		if strings.HasPrefix(status, "2") {
			return d.resolve(r.Content[jsonType].Schema)
		}
	}
	return nil
}

// resolve follows $ref links. A description next to a $ref overrides that of the referenced schema.
func (d *Document) resolve(s *Schema) *Schema {
	for s != nil && s.Ref != "" {
		of := d.Components.Schemas[refName(s.Ref)]
		if of == nil {
			return nil
		}
		next := *of
		next.Description = cmp.Or(s.Description, of.Description)
		s = &next
	}
	return s
}

// Field is a property of an object schema.
type Field struct {
	Name, Type, Description string
	Required                bool
}

// Fields returns the properties of an object schema, required ones first, then by name.
func (d *Document) Fields(s *Schema) (list []Field) {
	if s == nil {
		return nil
	}
	for name, of := range s.Properties {
		if value := d.resolve(of); value != nil {
			list = append(list, Field{name, d.typeOf(value), value.Description, slices.Contains(s.Required, name)})
		}
	}
	slices.SortFunc(list, func(a, b Field) int {
		if a.Required != b.Required {
			if a.Required {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.Name, b.Name)
	})
	return list
}

// typeOf returns a human-readable name for a schema's type.
func (d *Document) typeOf(s *Schema) string {
	switch {
	case len(s.values()) > 0:
		values := make([]string, 0, len(s.values()))
		for _, v := range s.values() {
			values = append(values, text(v))
		}
		return strings.Join(values, ", ")
	case s.Encoding != "":
		return s.Encoding
	case s.Format == "date-time":
		return "time"
	case s.Type == "array":
		if items := d.resolve(s.Items); items != nil {
			return "list of " + d.typeOf(items)
		}
	}
	return s.Type
}

func text(v any) string {
	if s, ok := v.(string); ok {
		return s
	}
	raw, err := json.Marshal(v)
	if err != nil {
		return ""
	}
	return string(raw)
}

// Sample returns an example JSON body with the schema's required properties. Uppercase strings are placeholders.
func (d *Document) Sample(s *Schema) string {
	var b strings.Builder
	d.sample(&b, s, "value")
	return b.String()
}

func (d *Document) sample(b *strings.Builder, of *Schema, name string) {
	s := d.resolve(of)
	switch {
	case s == nil:
		b.WriteString("{}")
	case len(s.Examples) > 0:
		b.WriteString(quoted(s.Examples[0]))
	case len(s.values()) > 0:
		b.WriteString(quoted(s.values()[0]))
	case s.Encoding != "":
		b.WriteString(`"aGVsbG8="`)
	case s.Type == "object":
		b.WriteByte('{')
		for i, member := range s.Required {
			if i > 0 {
				b.WriteByte(',')
			}
			b.WriteString(quoted(member) + ":")
			d.sample(b, s.Properties[member], member)
		}
		b.WriteByte('}')
	case s.Type == "array":
		b.WriteByte('[')
		d.sample(b, s.Items, strings.TrimSuffix(name, "s"))
		b.WriteByte(']')
	case s.Type == "integer", s.Type == "number":
		b.WriteString(strconv.FormatInt(max(1, s.Minimum), 10))
	case s.Type == "boolean":
		b.WriteString("false")
	default:
		b.WriteString(quoted(strings.ToUpper(name)))
	}
}

func quoted(v any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		return `""`
	}
	return string(raw)
}

package manifest

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// fieldName returns a struct field's name in the file, and whether an export omits its zero value.
func fieldName(f reflect.StructField) (name string, optional bool) {
	name, _, optional = strings.Cut(f.Tag.Get("json"), ",")
	return name, optional
}

func item(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

// encode returns a value as JSON, which is how values are compared.
func encode(v any) string {
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // every type of a manifest can be encoded
	return strings.TrimSuffix(out.String(), "\n")
}

// merge returns base with the fields that the file sets for the object at path.
func merge[T any](f *File, path string, base, declared T) T {
	from := reflect.ValueOf(declared)
	for field, value := range reflect.ValueOf(&base).Elem().Fields() {
		if name, _ := fieldName(field); f.has(path + "." + name) {
			value.Set(from.FieldByIndex(field.Index))
		}
	}
	return base
}

// diff returns the fields in which two objects differ, except for the given ones.
func diff[T any](from, to T, except ...string) (fields []FieldChange) {
	next := reflect.ValueOf(to)
	for field, value := range reflect.ValueOf(from).Fields() {
		name, _ := fieldName(field)
		a, b := value.Interface(), next.FieldByIndex(field.Index).Interface()
		if !slices.Contains(except, name) && !reflect.DeepEqual(a, b) && encode(a) != encode(b) {
			fields = append(fields, FieldChange{Field: name, From: a, To: b})
		}
	}
	return fields
}

// createdFields returns the non-empty fields that the file sets for a new object, except for the given ones.
func (f *File) createdFields(path string, object any, except ...string) (fields []FieldChange) {
	for field, value := range reflect.ValueOf(object).Fields() {
		name, _ := fieldName(field)
		blank := value.Kind() != reflect.Bool && isEmpty(value)
		if f.has(path+"."+name) && !blank && name != "name" && !slices.Contains(except, name) {
			fields = append(fields, FieldChange{Field: name, To: value.Interface()})
		}
	}
	return fields
}

func isEmpty(v reflect.Value) bool {
	return v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
}

// declare registers an object. It reports whether the object has a name and is the first with that name.
func (p *planner) declare(path, kind, name string) bool {
	if name == "" {
		p.reject(path+".name", "is required")
		return false
	}
	if first, ok := p.declared[[2]string{kind, name}]; ok {
		p.reject(path+".name", "%s %q is already declared on %s; merge the two entries", kind, name,
			p.locate(first).relativeTo(p.locate(path)))
		return false
	}
	p.declared[[2]string{kind, name}] = path
	return true
}

// checkContextExists checks a reference to a context.
func (p *planner) checkContextExists(path, name string) {
	_, exists := p.state.contexts[name]
	p.checkReference(path, "context", name, exists || p.missingContexts[name] != "")
}

func (p *planner) checkReference(path, kind, name string, exists bool) {
	switch {
	case name == "":
		p.reject(path, "is required")
	case !exists && p.declared[[2]string{kind, name}] == "":
		p.reject(path, "%s %q does not exist and is not declared in this file", kind, name)
	}
}

// checkImmutable rejects changes to the given fields of an existing object.
func (f *File) checkImmutable(path string, changes []FieldChange, immutable ...string) {
	for _, c := range changes {
		if slices.Contains(immutable, c.Field) {
			f.reject(path+"."+c.Field, "cannot be changed after creation; restore the value %s, or use a new name",
				encode(c.From))
		}
	}
}

// checkText applies the server's rules for free text, which accept a stored value as it is.
func (f *File) checkText(path, field, text, stored string, limit int) {
	f.check(path, entity.CheckNewText(field, text, stored, limit))
}

func (f *File) checkOneOf(path, value string, allowed ...string) {
	if !slices.Contains(allowed, value) {
		f.reject(path, "must be one of %s", strings.Join(allowed, ", "))
	}
}

func (f *File) checkRange(path string, value, most int) {
	if value < 0 || value > most {
		f.reject(path, "must be between 0 and %d", most)
	}
}

// check records an error from one of the server's validators for the object at path. A nil error is ignored.
func (f *File) check(path string, err error) {
	detailed, ok := errors.AsType[*fault.Error](err)
	switch {
	case err == nil:
	case !ok:
		f.reject(path, "%v", err)
	case len(detailed.Fields) == 0:
		f.reject(path, "%s", detailed.Detail)
	default:
		for _, field := range detailed.Fields {
			f.reject(path+"."+field.Name, "%s", field.Detail)
		}
	}
}

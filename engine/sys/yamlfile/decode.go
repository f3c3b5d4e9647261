package yamlfile

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/engine/sys/userfile"
)

// Decode stores the document in the value that into points to, and returns an *Error for each problem, joined. Field
// names come from the yaml tag, or else the json tag. Unknown fields are errors.
//
// Fields that the document omits or sets to null keep their value, except that null clears a pointer. Lists and maps
// are replaced. A time.Duration accepts days. An interface receives maps, slices and scalars as from encoding/json,
// except that integers stay integers, and that a scalar is a string if conversion would change its text.
func (d *Document) Decode(into any) error {
	return d.decode("", d.root, reflect.ValueOf(into).Elem())
}

func (d *Document) decode(key string, n *node, to reflect.Value) error {
	t := to.Type()
	if t.Kind() == reflect.Pointer {
		if d.isNull(key, n, t.Elem().Kind() == reflect.String) {
			to.SetZero()
			return nil
		}
		fresh := reflect.New(t.Elem()) // the old target may be shared with a copy of the destination
		if !to.IsNil() {
			fresh.Elem().Set(to.Elem())
		}
		to.Set(fresh)
		return d.decode(key, n, fresh.Elem())
	}
	if d.isNull(key, n, t.Kind() == reflect.String) {
		return nil
	}
	var err error
	_, isText := to.Addr().Interface().(encoding.TextUnmarshaler)
	fromJSON, isJSON := to.Addr().Interface().(json.Unmarshaler)
	switch {
	case isText:
		err = d.setScalar(n, to)
	case isJSON:
		var raw []byte
		if raw, err = json.Marshal(d.untyped(key, n)); err == nil {
			err = fromJSON.UnmarshalJSON(raw)
		}
	case t.Kind() == reflect.Interface:
		to.Set(reflect.ValueOf(d.untyped(key, n)))
	case t.Kind() == reflect.Struct && n.kind == mapping:
		return d.decodeStruct(key, n, to)
	case t.Kind() == reflect.Map && n.kind == mapping, t.Kind() == reflect.Slice && n.kind == list:
		return d.decodeCollection(key, n, to)
	case t.Kind() == reflect.Struct, t.Kind() == reflect.Map:
		err = errors.New("must be a mapping of 'key: value' lines, with a space after each colon")
	case t.Kind() == reflect.Slice:
		err = errors.New("must be a list, such as [a, b]")
	default:
		err = d.setScalar(n, to)
	}
	if err != nil {
		return &Error{Line: n.line, Key: key, Err: err}
	}
	return nil
}

func (d *Document) decodeCollection(key string, n *node, to reflect.Value) error {
	t := to.Type()
	if n.kind == list {
		to.Set(reflect.MakeSlice(t, 0, len(n.children)))
	} else {
		to.Set(reflect.MakeMap(t))
	}
	var problems []error
	for i, child := range n.children {
		item := reflect.New(t.Elem()).Elem()
		problems = append(problems, d.decode(n.childKey(key, i), child, item))
		if n.kind == list {
			to.Set(reflect.Append(to, item))
		} else {
			to.SetMapIndex(reflect.ValueOf(child.name).Convert(t.Key()), item)
		}
	}
	return errors.Join(problems...)
}

// FieldName returns the key of a struct field, or "" if the field has no key of its own.
func FieldName(f reflect.StructField) string {
	name, _, _ := strings.Cut(cmp.Or(f.Tag.Get("yaml"), f.Tag.Get("json")), ",")
	if !f.IsExported() || name == "-" || name == "" && f.Anonymous {
		return ""
	}
	return cmp.Or(name, strings.ToLower(f.Name))
}

// foldName makes field names match regardless of case, hyphens and underscores, as in userfile.JSON.
func foldName(name string) string { return strings.ToLower(separators.Replace(name)) }

var separators = strings.NewReplacer("-", "", "_", "")

func (d *Document) decodeStruct(key string, n *node, to reflect.Value) error {
	var names []string
	fields := map[string][]int{}
	for _, f := range reflect.VisibleFields(to.Type()) {
		if name := FieldName(f); name != "" {
			names, fields[name] = append(names, name), f.Index
		}
	}
	var problems []error
	for i, child := range n.children {
		k := n.childKey(key, i)
		if index, ok := fields[child.name]; ok {
			problems = append(problems, d.decode(k, child, to.FieldByIndex(index)))
			continue
		}
		hint := "valid fields: " + strings.Join(names, ", ")
		if j := slices.IndexFunc(names, func(s string) bool { return foldName(s) == foldName(child.name) }); j >= 0 {
			hint = "write " + names[j]
		}
		problems = append(problems, &Error{Line: child.line, Key: k, Err: fmt.Errorf("unknown field; %s", hint)})
	}
	return errors.Join(problems...)
}

// NormalizeKeys renames each top-level key that differs from one of the names only in case, hyphens and underscores.
func (d *Document) NormalizeKeys(names ...string) {
	for _, child := range d.root.children {
		i := slices.IndexFunc(names, func(name string) bool { return foldName(name) == foldName(child.name) })
		if i >= 0 && d.nodes[names[i]] == nil {
			child.name, d.nodes[names[i]] = names[i], child
		}
	}
	d.keys, d.nodes = nil, map[string]*node{}
	d.index("", d.root)
}

func (d *Document) setScalar(n *node, to reflect.Value) error {
	if n.kind != scalar {
		return errors.New("must be a single value; quote text that contains brackets, braces or ': '")
	}
	switch p := to.Addr().Interface().(type) {
	case encoding.TextUnmarshaler:
		return p.UnmarshalText([]byte(n.text))
	case *time.Duration:
		duration, err := userfile.Duration(n.text)
		*p = duration
		return cmp.Or(err, d.checkUnambiguous(n.text))
	}
	switch {
	case to.Kind() == reflect.String:
		to.SetString(n.text)
	case to.Kind() == reflect.Bool:
		switch strings.ToLower(n.text) {
		case "true", "yes", "on":
			to.SetBool(true)
		case "false", "no", "off":
			to.SetBool(false)
		default:
			return errors.New("must be true or false")
		}
	case to.CanFloat():
		f, err := strconv.ParseFloat(n.text, to.Type().Bits())
		if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			return errors.New("must be a number")
		}
		to.SetFloat(f)
	default:
		return d.setInteger(n, to)
	}
	return nil
}

// maxExactInteger is the largest integer that survives a JSON decoder that uses float64.
const maxExactInteger = 1 << 53

// untyped returns the value of n for a destination of type any.
func (d *Document) untyped(key string, n *node) any {
	switch {
	case n.kind == mapping:
		out := make(map[string]any, len(n.children))
		for i, child := range n.children {
			out[child.name] = d.untyped(n.childKey(key, i), child)
		}
		return out
	case n.kind == list:
		out := make([]any, len(n.children))
		for i, child := range n.children {
			out[i] = d.untyped(n.childKey(key, i), child)
		}
		return out
	case d.isNull(key, n, false):
		return nil
	}
	if u, ok := n.value.(uint64); ok && u > maxExactInteger {
		return n.text
	}
	if raw, err := json.Marshal(n.value); err == nil && n.value != nil && string(raw) == n.text {
		return n.value
	}
	return n.text
}

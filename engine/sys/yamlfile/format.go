package yamlfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Format returns a struct or a map[string]any as a document in a fixed layout, so that equal values have equal text.
// Field names come from the json tag, and a field whose tag has an option is omitted if it is empty.
func Format(document any) string {
	var out strings.Builder
	writeMapping(&out, entries(reflect.ValueOf(document)), "", "")
	return out.String()
}

// FormatLine returns a value on one line, in YAML's flow style.
func FormatLine(value any) string { return flow(reflect.ValueOf(value)) }

type entry struct {
	key   string
	value reflect.Value
}

// entries returns the members of a struct or map, without empty optional fields.
func entries(v reflect.Value) (list []entry) {
	if v = indirect(v); v.Kind() == reflect.Map {
		members := v.Convert(reflect.TypeFor[map[string]any]()).Interface().(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(members)) {
			value := reflect.ValueOf(members[key])
			if !plainKey.MatchString(key) {
				key = strconv.Quote(key)
			}
			list = append(list, entry{key, value})
		}
		return list
	}
	for field, value := range v.Fields() {
		empty := value.IsZero() || (value.Kind() == reflect.Slice || value.Kind() == reflect.Map) && value.Len() == 0
		if name, _, optional := strings.Cut(field.Tag.Get("json"), ","); !optional || !empty {
			list = append(list, entry{name, value})
		}
	}
	return list
}

func indirect(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

func isMapping(v reflect.Value) bool { return v.Kind() == reflect.Struct || v.Kind() == reflect.Map }

// isBlockList reports whether v is a list of mappings, none of them empty.
func isBlockList(v reflect.Value) bool {
	if v.Kind() != reflect.Slice {
		return false
	}
	for _, item := range v.Seq2() {
		if !isMapping(indirect(item)) || len(entries(item)) == 0 {
			return false
		}
	}
	return v.Len() > 0
}

// writeMapping writes a block mapping. Its first line has its own prefix, which may end with a sequence's dash.
func writeMapping(out *strings.Builder, members []entry, prefix, indent string) {
	for _, member := range members {
		out.WriteString(prefix + member.key + ":")
		prefix = indent
		switch v := indirect(member.value); {
		case isMapping(v) && len(entries(v)) > 0:
			out.WriteString("\n")
			writeMapping(out, entries(v), indent+"  ", indent+"  ")
		case isBlockList(v):
			out.WriteString("\n")
			for i := range v.Len() {
				writeMapping(out, entries(v.Index(i)), indent+"  - ", indent+"    ")
			}
		case v.Kind() == reflect.String && pemText.MatchString(v.String()):
			out.WriteString(" |\n")
			for line := range strings.Lines(v.String()) {
				out.WriteString(indent + "  " + line)
			}
		default:
			out.WriteString(" " + flow(v) + "\n")
		}
	}
}

var (
	plainKey = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9#._-]*$`)
	pemText  = regexp.MustCompile(`^-----BEGIN [A-Z ]+-----\n([A-Za-z0-9+/=]+\n|-----[A-Z ]+-----\n)+$`)
	// plainText matches strings that are safe without quotes, unless they are keywords of YAML 1.1 or 1.2.
	plainText = regexp.MustCompile(`^[A-Za-z]([A-Za-z0-9 ._/-]*[A-Za-z0-9._/])?$`)
	keywords  = []string{"true", "false", "yes", "no", "on", "off", "y", "n", "null"}
)

func flow(v reflect.Value) string {
	var parts []string
	switch v = indirect(v); {
	case isMapping(v):
		for _, member := range entries(v) {
			parts = append(parts, member.key+": "+flow(member.value))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, flow(v.Index(i)))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case !v.IsValid():
		return "null"
	case v.Kind() != reflect.String, v.Type() == reflect.TypeFor[json.Number]():
		return fmt.Sprint(v.Interface())
	case plainText.MatchString(v.String()) && !slices.Contains(keywords, strings.ToLower(v.String())):
		return v.String()
	default:
		return strconv.Quote(v.String()) // Go's escape sequences are a subset of YAML's
	}
}

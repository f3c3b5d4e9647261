package settingsform

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// An empty field is unset, so these texts stand for empty values.
const (
	emptyString = `""`
	emptyList   = "[]"
)

// path returns the field's place in the settings, whose keys are flat, or in an entry.
func (f *Field) path() []string {
	if f.List == "" {
		return []string{f.Name}
	}
	return strings.Split(f.Name, ".")
}

// Get returns the field's value in the settings or in an entry, or nil if it is unset.
func (f *Field) Get(values map[string]any) (value any) {
	for _, name := range f.path() {
		value = values[name]
		values, _ = value.(map[string]any)
	}
	return value
}

// Set changes the field's value in the settings or in an entry. A nil value unsets it.
func (f *Field) Set(values map[string]any, value any) {
	path := f.path()
	for ; len(path) > 1; path = path[1:] {
		inner, ok := values[path[0]].(map[string]any)
		if !ok {
			inner = map[string]any{}
			values[path[0]] = inner
		}
		values = inner
	}
	values[path[0]] = value
	if value == nil {
		delete(values, path[0])
	}
}

// Normalize removes the differences in white space that a browser or pasting introduces.
func Normalize(text string) string { return strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n")) }

// Text returns a value as a form shows it.
func Text(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return cmp.Or(Normalize(v), emptyString)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case []any:
		var lines []string
		for _, item := range v {
			lines = append(lines, Text(item))
		}
		return cmp.Or(strings.Join(lines, "\n"), emptyList)
	case map[string]any:
		var lines []string
		for _, name := range slices.Sorted(maps.Keys(v)) {
			lines = append(lines, name+": "+strings.ReplaceAll(Text(v[name]), "\n", ", "))
		}
		return Normalize(strings.Join(lines, "\n"))
	}
	return fmt.Sprint(value)
}

// Parse is the inverse of Text for normalized text. It checks only the syntax; the nodes validate the value.
func (f *Field) Parse(text string) (any, error) {
	switch {
	case text == "":
		return nil, nil //nolint:nilnil // unset
	case f.Type == Boolean:
		if text != "true" && text != "false" {
			return nil, errors.New("must be true or false")
		}
		return text == "true", nil
	case f.Type == Integer:
		n, err := strconv.ParseInt(text, 10, 54) // JSON numbers are exact up to 2^53
		if err != nil {
			return nil, errors.New("must be a whole number, without a unit or separators")
		}
		return n, nil
	case f.Type == Strings:
		return split(text, "\n"), nil
	case f.Type == Mapping:
		return parseMapping(text)
	case text == emptyString:
		return "", nil
	case f.PEM:
		return text + "\n", nil
	}
	return text, nil
}

func split(text, separator string) []any {
	items := []any{}
	for item := range strings.SplitSeq(text, separator) {
		if item = strings.TrimSpace(item); item != "" && item != emptyList {
			items = append(items, item)
		}
	}
	return items
}

// parseMapping splits each line at its last colon, because a group's name can contain colons and commas.
func parseMapping(text string) (any, error) {
	mapping := map[string]any{}
	for _, item := range split(text, "\n") {
		line := item.(string)
		colon := strings.LastIndex(line, ":")
		if colon < 1 {
			return nil, fmt.Errorf("has the line %q; use the form NAME: VALUE, VALUE", line)
		}
		name := strings.TrimSpace(line[:colon])
		if mapping[name] != nil {
			return nil, fmt.Errorf("has two lines for %q; combine them", name)
		}
		mapping[name] = split(line[colon+1:], ",")
	}
	return mapping, nil
}

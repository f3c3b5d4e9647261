package apitest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// LengthCase is a request body that tests the limit of one string. An unknown member follows the string, so the decoder
// rejects every case and no operation runs. The error shows whether the decoder got past the string.
type LengthCase struct {
	Name          string
	Body          string
	Field, Detail string // of the expected error
}

// LengthCases returns cases for every string of a request schema, at its maxLength and with one character more, in
// ASCII and in multibyte characters. It omits base64 strings, which only the body size limits.
func LengthCases(request *jsonschema.Schema) ([]LengthCase, error) {
	var cases []LengthCase
	for _, f := range stringFields(request, "", "%s") {
		if f.maxLength == nil {
			return nil, fmt.Errorf("%s has no maxLength", f.path)
		}

		limit := *f.maxLength
		unknown := f.path[:strings.LastIndexByte(f.path, '.')+1] + "unknown"
		for _, character := range []string{"a", "€"} {
			add := func(length int, field, detail string) {
				name := fmt.Sprintf("%s with %d times %q", f.path, length, character)
				body := fmt.Sprintf(f.format, `"`+strings.Repeat(character, length)+`"`)
				cases = append(cases, LengthCase{name, body, field, detail})
			}
			add(limit, unknown, "is not recognized")
			add(limit+1, f.path, fmt.Sprintf("is longer than %d characters", limit))
		}
	}
	return cases, nil
}

type stringField struct {
	path      string // as in errors, such as grants[0].context
	format    string // the body, with %s in place of the value
	maxLength *int
}

func stringFields(s *jsonschema.Schema, path, format string) (fields []stringField) {
	for s.Ref != nil {
		s = s.Ref
	}

	if s.Items2020 != nil {
		return stringFields(s.Items2020, path+"[0]", fmt.Sprintf(format, "[%s]"))
	}

	mayBeString := s.Types == nil || slices.Contains(s.Types.ToStrings(), "string")
	if mayBeString && s.ContentEncoding == nil {
		return []stringField{{strings.TrimPrefix(path, "."), format, s.MaxLength}}
	}

	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		inner := fmt.Sprintf(format, `{"`+name+`":%s,"unknown":0}`)
		fields = append(fields, stringFields(s.Properties[name], path+"."+name, inner)...)
	}
	return fields
}

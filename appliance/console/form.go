package console

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// formSpec is a form on a page.
type formSpec struct {
	Get       bool   // it asks for a page, and its answers stand in the address
	URL       string // where it is sent; empty is the page itself
	Hidden    []field
	Fields    []field
	Button    string
	Danger    bool
	CancelURL string // address of Cancel
	// Passkey is what the script asks the browser for and adds to the form: passkeys.go. Empty is nothing.
	Passkey   string
	Secondary bool // the button does not stand out
}

// The kinds of fields, which are also those of HTML where it has them.
const (
	textField            = "text"
	passwordField        = "password"
	numberField          = "number"
	textareaField        = "long"   // several lines
	selectField          = "choice" // one of some
	multiSelectField     = "many"   // some of some
	checkboxField        = "check"
	fingerprintFieldName = "fingerprint"
)

// field is one question of a form.
type field struct {
	Name, Label, Kind string
	Value             string // of a check: anything is yes
	Required          bool
	Help              string
	Choices           []choice
	Autocomplete      string // what a browser may fill in
}

// Optional reports whether to say that the field may stay empty.
func (f field) Optional() bool { return !f.Required && f.Kind != selectField && f.Kind != numberField }

// choice is one answer.
type choice struct {
	Value, Label string
	Selected     bool
}

// choices makes answers of their values.
func choices(chosen []string, values ...string) []choice {
	list := make([]choice, 0, len(values))
	for _, v := range values {
		list = append(list, choice{Value: v, Label: v, Selected: slices.Contains(chosen, v)})
	}
	return list
}

// formValues are the submitted values of a form.
type formValues struct{ url.Values }

// text returns a value without the spaces around it that come with copying.
func (f formValues) text(name string) string { return strings.TrimSpace(f.Get(name)) }

func (f formValues) checked(name string) bool { return f.Get(name) != "" }

// names returns the names in a field, with commas or spaces between them.
func (f formValues) names(name string) []string {
	return strings.FieldsFunc(f.Get(name), func(r rune) bool { return r == ',' || r == ' ' || r == '\n' || r == '\r' || r == '\t' })
}

// number returns a whole number; empty is 0.
func (f formValues) number(name string) (int, error) {
	s := f.text(name)
	if s == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > math.MaxInt32 {
		return 0, &fieldError{name, "is not a whole number, or too large"}
	}
	return n, nil
}

// fieldError describes an invalid form field.
type fieldError struct{ field, detail string }

func (e *fieldError) Error() string { return e.field + " " + e.detail }

// withSubmitted returns the fields with their submitted values, except for passwords.
func withSubmitted(fields []field, f formValues) []field {
	out := slices.Clone(fields)
	for i := range out {
		field := &out[i]
		switch field.Kind {
		case passwordField:
		case selectField, multiSelectField:
			field.Choices = slices.Clone(field.Choices)
			for j := range field.Choices {
				field.Choices[j].Selected = slices.Contains(f.Values[field.Name], field.Choices[j].Value)
			}
		default:
			field.Value = f.Get(field.Name)
		}
	}
	return out
}

// checkboxValue is the value of a check.
func checkboxValue(b bool) string {
	if b {
		return "yes"
	}
	return ""
}

// reasonField returns the field that asks for the reason for an operation.
func reasonField(required bool) field {
	return field{Name: "reason", Label: "Reason", Kind: textField, Required: required, Help: "Others read it when they look back."}
}

package console

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// formSpec describes an HTML form.
type formSpec struct {
	Get          bool   // submit with GET, as query parameters
	URL          string // form action; empty for the current page
	Hidden       []field
	Fields       []field
	Button       string
	Danger       bool
	CancelURL    string // target of the Cancel button
	GeneratesKey bool   // the page shows progress after the form is submitted
	Repeatable   bool   // console.js lets the user submit it again, as after a download
	Step         bool   // once the user has submitted such a form, console.js submits the following ones
	ResetURL     string // target of the link that clears a filter form
	// Advanced holds the fields of the collapsible group. The group is initially expanded if
	// AdvancedOpen is set.
	Advanced     []field
	AdvancedOpen bool
	// Passkey is the WebAuthn ceremony that console.js runs before it submits the form (see passkeys.go), or empty for
	// none.
	Passkey   string
	Secondary bool // style the submit button as secondary
	Suggest   bool // offer a button that updates the suggestions of pickers without JavaScript
}

// CancelLabel returns the text of the button that leaves the form. It is "Back" if the submit button itself cancels
// something, such as a key rotation.
func (f *formSpec) CancelLabel() string {
	if strings.HasPrefix(f.Button, "Cancel") {
		return "Back"
	}
	return "Cancel"
}

// Field kinds. The first three are also HTML input types.
const (
	textField            = "text"
	passwordField        = "password"
	numberField          = "number"
	textareaField        = "long"   // <textarea>
	selectField          = "choice" // <select>
	multiSelectField     = "many"   // group of checkboxes
	radioField           = "one"    // group of radio buttons
	checkboxField        = "check"
	fingerprintFieldName = "fingerprint"
)

// field is one form input.
type field struct {
	Name, Label, Kind string
	Value             string // a checkbox is checked if Value is not empty
	Required          bool
	Help              string
	Choices           []choice
	Advanced          bool       // in the form of an operation, shown under "More options"
	Autocomplete      string     // HTML autocomplete attribute
	Picker            pickerSpec // set by request.picker
	Pattern           string     // HTML pattern attribute; the browser submits no other text
	Retained          string     // the stored value of a number whose reduction deletes data
	LocalDate         bool       // a date is in the time zone in which the page shows times
	Aliases           []string   // the API fields and CLI flags that errors use for this field, if they differ from Name
	Invalid           bool       // the alert above the form says why
}

// Optional reports whether the field's label is marked "optional".
func (f field) Optional() bool { return !f.Required && f.Kind != selectField && f.Kind != numberField }

// Rows returns the height of a text area, which grows with its initial content.
func (f field) Rows() int { return min(max(6, strings.Count(f.Value, "\n")+2), 30) }

// choice is an option of a select field or checkbox group.
type choice struct {
	Value, Label string
	Help         string // not shown in a select field
	Selected     bool
}

// choices returns one option per value and selects those listed in chosen.
func choices(chosen []string, values ...string) []choice {
	list := make([]choice, 0, len(values))
	for _, v := range values {
		list = append(list, choice{Value: v, Label: v, Selected: slices.Contains(chosen, v)})
	}
	return list
}

// formValues are the submitted values of a form.
type formValues struct{ url.Values }

// text returns a field's value without surrounding whitespace, which pasted text often has. An unchanged value stays as
// it is stored.
func (f formValues) text(name string) string {
	if f.unchanged(name) {
		return f.Get(name)
	}
	return strings.TrimSpace(f.Get(name))
}

func (f formValues) checked(name string) bool { return f.Get(name) != "" }

// names splits a field's value at commas and whitespace.
func (f formValues) names(name string) []string {
	return strings.FieldsFunc(f.Get(name), isNameSeparator)
}

func isNameSeparator(r rune) bool { return strings.ContainsRune(", \n\r\t", r) }

// number parses a field as an integer between 0 and math.MaxInt32. An empty field is 0.
func (f formValues) number(name string) (int, error) { return f.numberBetween(name, 0, math.MaxInt32) }

// numberBetween parses a field as an integer between low and high. An empty field is 0.
func (f formValues) numberBetween(name string, low, high int) (int, error) {
	s := f.text(name)
	if s == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < low || n > high {
		return 0, &fieldError{name, fmt.Sprintf("must be a whole number between %d and %d", low, high)}
	}
	return n, nil
}

// fieldError describes an invalid form field.
type fieldError struct{ field, detail string }

func (e *fieldError) Error() string { return e.field + " " + e.detail }

// withSubmitted returns a copy of the fields, filled in with the submitted values. Password fields are left empty.
func withSubmitted(fields []field, f formValues) []field {
	out := slices.Clone(fields)
	for i := range out {
		field := &out[i]
		switch field.Kind {
		case passwordField:
		case selectField, multiSelectField, radioField:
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

// markInvalid marks the fields that an alert, which may be nil, is about.
func markInvalid(fields []field, why *alert) {
	for i := range fields {
		fields[i].Invalid = why != nil && slices.Contains(why.Invalid, fields[i].Name)
	}
}

// checkboxValue returns the field.Value of a checkbox in the given state.
func checkboxValue(b bool) string {
	if b {
		return "yes"
	}
	return ""
}

func reasonField(required bool) field {
	return field{Name: "reason", Label: "Reason", Kind: textField, Required: required, Help: "Recorded for later review."}
}

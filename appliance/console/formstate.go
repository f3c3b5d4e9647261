package console

import (
	"cmp"
	"slices"
	"strings"
)

// stateField is the hidden field that holds a formState.
const stateField = "plan"

// formState is what a rendered form returns about itself.
type formState struct {
	content string   // digest of the fields as a whole
	shown   []string // valueDigest of each field
	id      string   // see request.formID
	plan    string   // digest of the operation's effects
}

// newFormState describes a form that shows the fields.
func newFormState(id, content string, fields []field) formState {
	s := formState{content: content, id: id}
	for _, f := range fields {
		s.shown = append(s.shown, f.valueDigest())
	}
	return s
}

func (s formState) String() string {
	return s.content + "~" + strings.Join(s.shown, "-") + "~" + s.id + "." + s.plan
}

func (f formValues) state() formState {
	head, plan, _ := strings.Cut(f.Get(stateField), ".")
	content, rest, _ := strings.Cut(head, "~")
	shown, id, _ := strings.Cut(rest, "~")
	return formState{content: content, shown: strings.Split(shown, "-"), id: id, plan: plan}
}

// showed reports whether the form was rendered with the field's value.
func (s formState) showed(f field) bool { return slices.Contains(s.shown, f.valueDigest()) }

func (f field) valueDigest() string { return digest([]string{f.Name, f.browserValue()}) }

// browserValue returns the field's value without the differences that a browser introduces.
func (f field) browserValue() string {
	switch f.Kind {
	case passwordField:
		return ""
	case checkboxField:
		return checkboxValue(f.Value != "")
	case selectField, multiSelectField, radioField:
		var values []string
		for _, c := range f.selected() {
			values = append(values, c.Value)
		}
		return strings.Join(values, "\n")
	case textareaField:
		return withLineFeeds(f.Value)
	default:
		return strings.ReplaceAll(withLineFeeds(f.Value), "\n", "")
	}
}

// selected returns the choices that a browser submits.
func (f field) selected() []choice {
	chosen := slices.DeleteFunc(slices.Clone(f.Choices), func(c choice) bool { return !c.Selected })
	if f.Kind == selectField && len(chosen) == 0 && len(f.Choices) > 0 {
		return f.Choices[:1]
	}
	return chosen
}

var withLineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace

// unchangedKey lists, among the formValues, the fields that the user left as they were stored.
const unchangedKey = ":unchanged"

// unchanged reports whether a field of an operation was submitted with the value that it opened with.
func (f formValues) unchanged(name string) bool { return slices.Contains(f.Values[unchangedKey], name) }

// restore undoes what a browser does to the stored values: an unchanged text is again exactly the stored one, and an
// edited one has its line ends.
func (f formValues) restore(stored []field) {
	f.Del(unchangedKey)

	submitted := withSubmitted(stored, f)
	for i, was := range stored {
		typed := submitted[i]
		same := was.Kind != passwordField && typed.browserValue() == was.browserValue()
		if same {
			f.Add(unchangedKey, was.Name)
		}

		switch {
		case !f.Has(was.Name):
		case same && (was.Kind == textField || was.Kind == textareaField):
			f.Set(was.Name, was.Value)
		case was.Kind == textareaField && !strings.Contains(was.Value, "\r\n"):
			f.Set(was.Name, withLineFeeds(typed.Value))
		}
	}
}

// rebase moves a submission onto the current values: the fields that the user did not edit take those. It returns the
// alert that lists what changed after the form was rendered.
func (f formValues) rebase(current []field) *alert {
	state := f.state()
	why := &alert{
		Level: "warn", Lines: []string{"These settings changed after you opened the page. No changes were made."},
		Next: "The form shows the current values, and your own edits. Review it and submit it again.",
	}

	for i, typed := range withSubmitted(current, f) {
		now := current[i]
		if state.showed(now) {
			continue
		}

		why.Lines = append(why.Lines, "“"+now.Label+"” is now: "+now.displayValue())
		if state.showed(typed) || state.id == "" {
			f.assign(now)
		}
	}
	return why
}

// assign replaces the submitted value of a field with the field's own.
func (f formValues) assign(from field) {
	f.Del(from.Name)
	for _, c := range from.selected() {
		f.Add(from.Name, c.Value)
	}
	if len(from.Choices) == 0 {
		f.Set(from.Name, from.Value)
	}
}

func (f field) displayValue() string {
	if f.Kind == checkboxField {
		return boolCell(f.Value != "").Text
	}

	var labels []string
	for _, c := range f.selected() {
		labels = append(labels, c.Label)
	}
	return cmp.Or(strings.Join(labels, ", "), f.Value, "empty")
}

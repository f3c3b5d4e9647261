package console

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/clustersettings"
)

// Names of a settings form's own inputs. The prefixes precede the name of a secret.
const (
	testedField  = "tested"
	deletesField = "deletes"
	saveButton   = "save"
	heldPrefix   = "held:"
	clearPrefix  = "clear:"
)

// settingsEditor is one request for the form of a group of cluster settings, or of an entry in one of its lists.
type settingsEditor struct {
	v        *request
	group    *settingsform.Group
	settings wire.ClusterSettings
	fields   []*settingsform.Field
	stored   map[string]any // the settings that the form edits, or the entry

	list, entry string // the key of the list and the name of the entry, which is empty for a new one
	index       int    // of the entry
	remove      bool

	input   formValues
	invalid map[string]string // field name -> problem
	held    map[string]string // field name -> new secret, encrypted
	tested  string            // digest of the change that the page previews
	deletes bool              // that change deletes data
	warned  bool              // that change may have warnings
	risky   bool              // that change may need forcing

	newSecret bool // a secret was typed, so no test has used it
}

func newSettingsEditor(v *request) (*settingsEditor, error) {
	name := v.pathValue("group")
	i := slices.IndexFunc(settingsform.Groups, func(g *settingsform.Group) bool { return g.Name == name })
	if i < 0 {
		return nil, errNotFound
	}
	settings, err := v.api.ClusterSettings(v.ctx)
	if err != nil {
		return nil, err
	}
	e := &settingsEditor{
		v: v, group: settingsform.Groups[i], settings: settings, stored: map[string]any{},
		list: v.query("list"), entry: v.query("entry"), input: formValues{url.Values{}},
		invalid: map[string]string{}, held: map[string]string{},
	}
	if e.list != "" {
		return e, e.selectEntry()
	}
	for _, f := range e.group.Settings() {
		if f.Type != settingsform.Entries {
			e.fields = append(e.fields, f)
			f.Set(e.stored, f.Get(settings.Values))
		}
	}
	return e, nil
}

func (e *settingsEditor) selectEntry() error {
	e.fields = settingsform.Select(func(f *settingsform.Field) bool { return f.List == e.list })
	entries := e.entries(e.list)
	e.index = len(entries)
	if e.entry != "" {
		e.index = slices.Index(clustersettings.EntryNames(entries), e.entry)
	}
	if len(e.fields) == 0 || e.index < 0 || settingsform.GroupOf(e.list) != e.group {
		return errNotFound
	}
	if e.entry != "" {
		e.stored, _ = entries[e.index].(map[string]any)
		e.remove = e.v.query("remove") != ""
	} else if f := settingsform.Selector(e.list); f != nil && slices.Contains(f.Choices, e.v.query(f.Name)) {
		e.input.Set(f.Name, e.v.query(f.Name))
	}
	if e.remove {
		e.fields = nil
	}
	return nil
}

func (e *settingsEditor) entries(list string) []any {
	entries, _ := e.settings.Values[list].([]any)
	return entries
}

// storedDigest identifies the values that the form is based on.
func (e *settingsEditor) storedDigest() string {
	return digest(clustersettings.Values(e.stored).Encode())
}

// storedFields returns the stored values that the form shows, which exclude secrets.
func (e *settingsEditor) storedFields() (fields []field) {
	for _, f := range e.fields {
		if !f.Secret {
			value := settingsform.Text(f.Get(e.stored))
			fields = append(fields, field{Name: f.Name, Label: f.Label(), Kind: textareaField, Value: value})
		}
	}
	return fields
}

func settingsGroupPage(v *request) (*page, error) {
	e, err := newSettingsEditor(v)
	if err != nil {
		return nil, err
	}
	return e.page(nil), nil
}

// submitSettings tests the change in a form. It saves the change only if the submitted page has previewed it.
func submitSettings(v *request) (*page, error) {
	v.permission = rbac.ChangeClusterSettings
	e, err := newSettingsEditor(v)
	if err != nil {
		return nil, err
	}

	e.input = formValues{v.r.PostForm}
	var stale *alert
	if e.input.state().content != e.storedDigest() {
		stale = e.input.rebase(e.storedFields())
	}

	change, err := e.change()
	switch {
	case err != nil:
		return nil, err
	case stale != nil:
		return e.page(stale), nil
	case len(e.invalid) > 0:
		return e.page(&alert{Level: "bad", Lines: []string{"Correct the marked fields. No changes were made."}}), nil
	case len(change.Set)+len(change.Unset) == 0:
		return e.page(&alert{Level: "notice", Lines: []string{"Nothing to change."}}), nil
	}
	// The digest is in the page, so it must not allow guessing a secret.
	public := clustersettings.Values(change.Set).Public().Encode()
	replaces := v.replacementAlert(&e.settings, change.Set)
	tested := digest([]any{
		fmt.Sprint(e.settings.Revision, replaces != nil), public, change.Unset, slices.Sorted(maps.Keys(e.held)),
	})
	untested := e.input.Get(testedField) != tested || e.newSecret
	change.DryRun = !e.input.Has(saveButton) || untested || replaces != nil && !e.input.checked(warningsField)
	change.Confirm = !change.DryRun && e.input.checked(warningsField)
	change.Force = !change.DryRun && e.input.forced()
	result, err := v.api.ChangeClusterSettings(v.ctx, change)
	if err != nil {
		v.result = v.failureState()
		if !change.DryRun {
			e.tested, e.warned = tested, true
			e.risky = errors.Is(err, client.ErrConflict)
			e.deletes = e.input.checked(deletesField)
		}
		return e.rejectedPage(err)
	}
	showEffectiveValues(&e.settings, result.Changes)
	if !change.DryRun {
		saved := savedSettings(&result)
		v.result = saved.submissionState()
		next := section{Buttons: []link{{Text: "Continue", URL: settingsGroupURL(e.group), Primary: true}}}
		return &page{Title: e.group.Title, Alert: saved.notice.alert(), Sections: append(saved.sections, next)}, nil
	}
	e.tested, e.warned = tested, len(result.Warnings) > 0 || replaces != nil
	e.deletes = slices.ContainsFunc(result.Changes, deletesData)
	e.risky = len(result.Risks) > 0
	e.input.Del(warningsField) // the warnings and risks may be new
	e.input.Del(forceName)
	sections := previewSections(&result)
	if replaces != nil {
		sections[0].Alerts = append(sections[0].Alerts, *replaces)
	}
	var why *alert
	switch {
	case !e.input.Has(saveButton):
	case !untested:
		why = &alert{Level: "warn", Lines: []string{"Not saved, because the warnings have not been accepted."}}
	default:
		why = &alert{
			Level: "warn", Lines: []string{"Not saved, because the form or the settings changed after the test."},
			Next: "Review the new results and save again.",
		}
	}
	return e.page(why, sections...), nil
}

// change returns the request for the fields that the user has changed. It records invalid input in e.invalid.
func (e *settingsEditor) change() (wire.ChangeClusterSettingsRequest, error) {
	change := wire.ChangeClusterSettingsRequest{Set: map[string]any{}, Revision: &e.settings.Revision}
	next, err := clustersettings.Decode(clustersettings.Values(e.stored).Encode()) // a deep copy
	if err != nil {
		return change, err
	}
	var changed []string
	for _, f := range e.fields {
		text, differs := e.read(f)
		if !differs {
			continue
		}
		value, err := f.Parse(text)
		if err != nil {
			e.invalid[f.Name] = err.Error()
		}
		f.Set(next, value)
		changed = append(changed, f.Name)
	}
	entries := append([]any{}, e.entries(e.list)...)
	switch {
	case e.list == "":
		for _, key := range changed {
			if value, set := next[key]; set {
				change.Set[key] = value
			} else {
				change.Unset = append(change.Unset, key)
			}
		}
	case e.remove: // an empty list stays set, because otherwise the entries from initial setup would apply again
		change.Set[e.list] = slices.Delete(entries, e.index, e.index+1)
	case len(changed) > 0:
		change.Set[e.list] = slices.Replace(entries, e.index, min(e.index+1, len(entries)), any(map[string]any(next)))
	}
	return change, nil
}

// read returns the text that was submitted for a field, and whether it replaces the stored value.
func (e *settingsEditor) read(f *settingsform.Field) (text string, differs bool) {
	text = settingsform.Normalize(e.input.Get(f.Name))
	if !f.Secret {
		return text, e.input.Has(f.Name) && text != settingsform.Text(f.Get(e.stored))
	}
	held := e.input.Get(heldPrefix + f.Name)
	switch {
	case e.input.checked(clearPrefix + f.Name):
		if text != "" {
			e.invalid[f.Name] = "is both entered and removed; choose one"
		}
		return "", f.Get(e.stored) != nil
	case text != "":
		e.held[f.Name], e.newSecret = e.v.holdSecret(f.Name, text), true
	case held != "":
		e.held[f.Name] = held
		if text = e.v.heldSecret(f.Name, held); text == "" {
			e.invalid[f.Name] = "must be entered again, because your session or the responding node has changed"
		}
	}
	return text, text != ""
}

// rejectedPage shows the form with an error from the API, and marks the fields that the error names.
func (e *settingsEditor) rejectedPage(err error) (*page, error) {
	var labels []field
	if apiErr, ok := errors.AsType[*client.Error](err); ok {
		for _, problem := range apiErr.Fields {
			if f := e.rejectedField(problem); f != nil {
				e.invalid[f.Name] = problem.Detail
				labels = append(labels, field{Name: problem.Field, Label: f.Label()})
			}
		}
	}
	for _, f := range e.fields {
		labels = append(labels, field{Name: e.key(f), Label: f.Label()})
	}
	labels = append(labels, forceField(settingsRisks))
	if why := e.v.formAlert(err, labels...); why != nil {
		return e.page(why), nil
	}
	return nil, err
}

// key returns the name that the API's errors use for a field.
func (e *settingsEditor) key(f *settingsform.Field) string {
	if e.list == "" {
		return f.Name
	}
	return fmt.Sprintf("%s[%d].%s", e.list, e.index, f.Name)
}

// rejectedField returns the field that a problem is about, or nil if it concerns a whole entry or section.
func (e *settingsEditor) rejectedField(problem wire.ProblemField) *settingsform.Field {
	for _, f := range e.fields {
		rest, within := strings.CutPrefix(problem.Field, e.key(f))
		if within && (rest == "" || rest == "_file" || rest[0] == '[' || rest[0] == '.') {
			return f
		}
	}
	return nil
}

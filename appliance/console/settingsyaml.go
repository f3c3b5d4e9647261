package console

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/yamlfile"
)

// yamlEdit is a submission of the YAML form, which replaces all cluster settings, and the result of its dry run.
type yamlEdit struct {
	current  wire.ClusterSettings
	change   wire.ChangeClusterSettingsRequest
	replaces *alert // see replacementAlert
	result   wire.ClusterSettingsChange
	err      error
}

// previewYAMLEdit tests the submitted document. A request does so once, so the change that it saves is the one whose
// effects it compared with the form.
func previewYAMLEdit(v *request) yamlEdit {
	e, _ := readEdited(v, func(context.Context) (e yamlEdit, _ error) { // a failure is kept too
		e.err = e.test(v, formValues{v.r.PostForm})
		return e, nil
	})
	return e
}

func (e *yamlEdit) test(v *request, f formValues) error {
	values, err := parseSettings(f.Get(settingsField))
	if err != nil {
		return &fieldError{settingsField, "are invalid: " + err.Error()}
	}
	if e.current, err = v.api.ClusterSettings(v.ctx); err != nil {
		return err
	}

	e.change = wire.ChangeClusterSettingsRequest{
		Set: values, Revision: new(e.current.Revision), DryRun: true, Confirm: f.checked(warningsField), Force: f.forced(),
	}
	for key := range e.current.Values {
		if _, kept := values[key]; !kept {
			e.change.Unset = append(e.change.Unset, key)
		}
	}
	if len(e.change.Set)+len(e.change.Unset) == 0 {
		return &fieldError{settingsField, "are empty; enter at least one"}
	}

	e.replaces = v.replacementAlert(&e.current, values)
	e.result, err = v.api.ChangeClusterSettings(v.ctx, e.change)
	return err
}

// editedSettingsEffects implements operation.plan: a change with effects, such as logouts, is saved only from a form
// that has shown them.
func editedSettingsEffects(v *request, _ string) ([]string, error) {
	if !v.r.PostForm.Has(settingsField) {
		return nil, nil
	}
	return previewYAMLEdit(v).result.Effects, nil
}

// editedSettingsPreview implements operation.replanned.
func editedSettingsPreview(v *request, _ string) *alert {
	e := previewYAMLEdit(v)
	e.result.Effects = nil // the form lists them

	out, err := e.outcome(v)
	if err != nil {
		return cmp.Or(v.formAlert(err), changedPlanAlert)
	}
	if out.preview == nil {
		return changedPlanAlert
	}

	out.preview.Next = cmp.Or(out.preview.Next, "Review the effects below, and submit the form again to proceed.")
	return out.preview
}

// changeClusterSettings replaces the cluster settings with those in the form.
func changeClusterSettings(v *request, _ string, f formValues) (outcome, error) {
	e := previewYAMLEdit(v)
	unconfirmed := e.replaces != nil && !e.change.Confirm
	if e.err != nil || unconfirmed || f.checked(previewField) {
		return e.outcome(v)
	}

	e.change.DryRun = false
	e.result, e.err = v.api.ChangeClusterSettings(v.ctx, e.change)
	return e.outcome(v)
}

func (e *yamlEdit) outcome(v *request) (outcome, error) {
	if apiErr, ok := errors.AsType[*client.Error](e.err); ok && len(apiErr.Fields) > 0 {
		why := v.errorAlert(apiErr)
		why.Invalid = []string{settingsField} // the error names a key in the document
		return outcome{preview: why}, nil
	}
	if e.err != nil {
		return outcome{}, e.err
	}

	showEffectiveValues(&e.current, e.result.Changes)
	out, err := settingsOutcome(e.result, nil)
	if e.replaces != nil && out.preview != nil {
		e.replaces.Lines = slices.Concat(out.preview.Lines, e.replaces.Lines)
		if out.preview.Level == "bad" {
			e.replaces.Level = "bad"
		}
		out.preview = e.replaces
	}
	return out, err
}

// parseSettings reads a YAML document, which may be empty.
func parseSettings(source string) (clustersettings.Values, error) {
	var document map[string]any
	doc, err := yamlfile.Parse([]byte(source))
	if err == nil {
		err = doc.Decode(&document)
	}
	if err != nil && !errors.Is(err, yamlfile.ErrEmpty) {
		return nil, err
	}
	values, err := clustersettings.Parse(document)
	if bad, ok := errors.AsType[*fault.Error](err); ok && len(bad.Fields) > 0 {
		err = doc.Errorf(bad.Fields[0].Name, "%s", bad.Fields[0].Detail)
	}
	return values, err
}

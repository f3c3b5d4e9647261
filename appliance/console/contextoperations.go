package console

import (
	"math"
	"net/url"
	"reflect"
	"slices"
	"strconv"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/classify"
)

// rotationFields returns the form fields for automatic key rotation.
func rotationFields(days int, after uint64) []field {
	return []field{
		{
			Name: "days", Label: "Rotation period (days)", Kind: numberField, Aliases: []string{"rotation_days"},
			Value: strconv.Itoa(days), Help: "0 disables time-based rotation.",
		},
		{
			Name: "after", Label: "Rotation threshold (messages)", Kind: numberField, Aliases: []string{"rotate_after"},
			Value: strconv.FormatUint(after, 10), Help: "0 disables usage-based rotation.",
		},
	}
}

// parseRotation returns the values of rotationFields.
func parseRotation(f formValues) (days int, after uint32, err error) {
	if days, err = f.number("days"); err != nil {
		return 0, 0, err
	}

	messages, err := f.numberBetween("after", 0, math.MaxUint32)
	return days, uint32(messages), err //nolint:gosec // the range was checked
}

func contextsURL(string) string { return pageURL("contexts") }

var contextOperations = []*operation{
	applyRecommendationOperation,
	{
		name: "create-context", permission: rbac.CreateContext,
		label: "Create context", title: "Create context", button: "Create context",
		command:   "cryptoserve context create NAME",
		returnURL: contextsURL,
		fields:    createContextFields,
		run:       createContext,
	},
	{
		name: "rotate-context", permission: rbac.RotateContext, planName: "context.rotate",
		label: "Rotate", title: "Rotate the key of {}",
		command:   "cryptoserve context rotate {}",
		returnURL: contextURL,
		fields:    forceLookupsFields,
		run:       rotateContext,
	},
	{
		name: "change-context", permission: rbac.ChangeContext,
		label: "Edit", title: "Edit context {}", button: "Save",
		command:   "cryptoserve context change {}",
		returnURL: contextURL,
		fields:    changeContextFields,
		run:       changeContext,
	},
	{
		name: "disable-context", permission: rbac.DisableContext, planName: "context.disable",
		label: "Disable", title: "Disable context {}",
		command:   "cryptoserve context disable {}",
		returnURL: contextURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			c, err := v.api.DisableContext(v.ctx, name)
			return done("The context %s is disabled. Requests that use it are rejected until you enable it.", c.Name), err
		},
	},
	{
		name: "enable-context", permission: rbac.EnableContext,
		label: "Enable", title: "Enable context {}",
		command:   "cryptoserve context enable {}",
		returnURL: contextURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			c, err := v.api.EnableContext(v.ctx, name)
			return done("The context %s is enabled. Its current version is %d. %s", c.Name, c.Version, usabilitySentence(c.Usability)), err
		},
	},
	{
		name: "delete-context", permission: rbac.DeleteContext, planName: "context.delete",
		label: "Delete", title: "Delete context {}",
		command:   "cryptoserve context delete {} --yes",
		returnURL: contextsURL,
		run: func(v *request, name string, _ formValues) (outcome, error) {
			return done("The context %s was deleted.", name), v.api.DeleteContext(v.ctx, name)
		},
	},
	{
		name: "context-minimum", permission: rbac.SetMinimumVersion, planName: "context.minimum-version",
		label: "Set minimum version", title: "Set the minimum key version of {}",
		command:   "cryptoserve context minimum-version {} VERSION",
		returnURL: contextURL,
		fields: func(v *request, name string) ([]field, error) {
			c, err := editedContext(v, name)
			return minimumFields(c.MinimumVersion), err
		},
		run: func(v *request, name string, f formValues) (outcome, error) {
			c, err := editedContext(v, name)
			if err != nil {
				return outcome{}, err
			}
			return setMinimum(v, name, f, c.MinimumVersion, v.api.SetContextMinimumWith)
		},
	},
}

func selfServiceField(allowed bool) field {
	return field{
		Name: "self", Label: "Allow developers to grant this context to their own applications", Kind: checkboxField,
		Value: checkboxValue(allowed), Aliases: []string{"self_service"},
	}
}

func createContextFields(v *request, _ string) ([]field, error) {
	algorithm, err := algorithmField(v, choice{Label: "Recommended for the classification"},
		"Without a classification, the default is AES-256-GCM. A post-quantum algorithm adds over 1 KB to each ciphertext.")
	classification := withSubmitted(layerFields, formValues{Values: v.r.URL.Query()}) // from a recommendation

	rotation := rotationFields(0, 0)
	rotation[0].Value = ""
	rotation[0].Help = "Leave this empty for the period that the data classification recommends, if you enter one. " +
		"0 disables time-based rotation."

	identity := []field{
		{
			Name: "name", Label: "Name", Kind: textField, Required: true,
			Help: "Applications pass this name in every request. It cannot be changed later.",
		},
		{Name: "description", Label: "Description", Kind: textField},
	}
	return slices.Concat(identity, classification, []field{algorithm, selfServiceField(false)}, advanced(rotation...)), err
}

func createContext(v *request, _ string, f formValues) (outcome, error) {
	days, after, err := parseRotation(f)
	if err != nil {
		return outcome{}, err
	}
	layers, err := parseLayers(f, nil)
	if err != nil {
		return outcome{}, err
	}

	in := wire.CreateContextRequest{
		Name: f.text("name"), Description: f.text("description"), Layers: layers, Algorithm: f.text("algorithm"),
		SelfService: f.checked("self"), RotateAfter: after,
	}
	if f.text("days") != "" {
		in.RotationDays = &days
	}

	c, err := v.api.CreateContext(v.ctx, in)
	out := done("The context %s was created with %s. Key rotation: %s.", c.Name, c.Algorithm, formatRotation(c.RotationDays, c.RotateAfter))
	return out.at(contextURL(c.Name)).withWarnings(c.Warnings...), err
}

func rotateContext(v *request, name string, f formValues) (outcome, error) {
	rotated, err := v.api.RotateWith(v.ctx, name, wire.RotateRequest{Force: f.forced()})
	if err != nil {
		return outcome{}, err
	}

	c, _ := v.api.Context(v.ctx, name) // without it, the notice lacks the usability
	out := done("The key was rotated to version %d. %s", rotated.Version, usabilitySentence(c.Usability))

	warnings := []string{rotated.Warning}
	if rotated.MessageKeysExpireAt != "" {
		warnings = []string{"Applications may write under the previous version until its last message key expires at " +
			preciseTimeCell(rotated.MessageKeysExpireAt).Text + ". Rewrap their data after that time."}
	}
	return out.withWarnings(warnings...), nil
}

func changeContextFields(v *request, name string) ([]field, error) {
	c, err := editedContext(v, name)
	if err != nil {
		return nil, err
	}

	settings := []field{
		{Name: "description", Label: "Description", Kind: textField, Value: c.Description},
		selfServiceField(c.SelfService),
		{
			Name: "strict", Label: "Strict consistency: confirm authorization with a quorum on every request", Kind: checkboxField,
			Value: checkboxValue(c.Consistency == "strict"),
		},
		{
			Name: "lent", Label: "Lifetime of client-side message keys (seconds)", Kind: numberField,
			Value: strconv.Itoa(c.ClientKeySeconds), Aliases: []string{"client_key_seconds"},
			Help: "Applications can use a client-side key to encrypt locally. Local operations are not audited. " +
				"0 disables client-side keys.",
		},
	}
	algorithm, err := changeAlgorithmFields(v, &c.Context)
	rotation := rotationFields(c.RotationDays, c.RotateAfter)
	return slices.Concat(settings, editLayerFields(c.Layers), algorithm, rotation, []field{forceField(movesLookups)}), err
}

func changeContext(v *request, name string, f formValues) (outcome, error) {
	c, err := editedContext(v, name)
	if err != nil {
		return outcome{}, err
	}
	in, err := parseContextChange(v, &c.Context, f)
	if err != nil {
		return outcome{}, err
	}
	if reflect.DeepEqual(in, unchangedContext(&c.Context)) {
		return notDone("Nothing changed."), nil
	}

	in.Force = f.forced()
	changed, err := v.api.ChangeContext(client.WithBase(v.ctx, c.Context), name, in)
	return changedContextOutcome(&c, &changed), err
}

// parseContextChange returns the request for an edit form. It preserves the settings that the form does not include.
func parseContextChange(v *request, c *wire.Context, f formValues) (in wire.ChangeContextRequest, err error) {
	in = unchangedContext(c)
	in.Description = f.text("description")
	in.SelfService = f.checked("self")
	in.Consistency = "lease"
	if f.checked("strict") {
		in.Consistency = "strict"
	}

	if *in.RotationDays, in.RotateAfter, err = parseRotation(f); err != nil {
		return in, err
	}
	if in.ClientKeySeconds, err = f.number("lent"); err != nil {
		return in, err
	}
	if in.Layers, err = parseLayers(f, c.Layers); err != nil {
		return in, err
	}
	if in.Layers == nil && c.Layers != nil {
		in.Layers = &wire.Layers{} // removes the classification
	}

	if algorithm := f.text("algorithm"); algorithm != c.Algorithm {
		in.Algorithm = algorithm
	}
	if f.checked("relax") {
		_, err = relaxPolicy(v, &in)
	}
	return in, err
}

func changedContextOutcome(before, after *wire.ContextDetail) outcome {
	out := done("The context was saved.")
	if after.KeyID != before.KeyID {
		out = done("The context was saved. Its current version is %d, with %s. %s",
			after.Version, after.Algorithm, usabilitySentence(after.Usability))
	}

	// The context's page shows the warnings that last.
	news := slices.DeleteFunc(after.Warnings, func(w string) bool { return slices.Contains(before.Warnings, w) })
	return out.withWarnings(news...)
}

// explainContextOperation previews the algorithm for a data classification without creating a context.
var explainContextOperation = &operation{
	name: "explain-context", permission: rbac.ExplainContext, after: "create-context",
	label: "Recommend algorithm", title: "Get an algorithm recommendation", button: "Show recommendation",
	command:   "cryptoserve context explain FILE",
	returnURL: contextsURL,
	fields:    func(*request, string) ([]field, error) { return layerFields, nil },
	run: func(v *request, _ string, f formValues) (outcome, error) {
		layers, err := parseLayers(f, nil)
		if err != nil {
			return outcome{}, err
		}
		if layers == nil {
			layers = &wire.Layers{DataIdentity: wire.DataIdentity{Category: string(classify.GeneralData), Sensitivity: "medium"}}
		}
		r, err := v.api.ExplainContext(v.ctx, *layers)
		if err != nil {
			return outcome{}, err
		}
		var create []link
		if v.can(rbac.CreateContext) {
			query := url.Values{"sensitivity": {layers.DataIdentity.Sensitivity}, "kinds": f.Values["kinds"], "years": {f.text("years")}}
			create = []link{{Text: "Create a context with this recommendation", URL: operationPath + "create-context/?" + query.Encode()}}
		}
		facts := []fact{{"Algorithm for a new context", text(r.Algorithm)}}
		if approved := string(algs.Preferred.Choose(algs.Name(r.Algorithm))); approved != r.Algorithm {
			facts = append(facts, fact{"FIPS-approved alternative", text(approved)})
		}
		facts = append(facts, fact{"Key rotation", text(formatRotation(int(r.Derived.RotationDays), 0))})

		return notDone("Algorithm recommendation: %s", r.Algorithm).showing(
			section{Facts: facts, Text: []string{r.Derived.Detail.Summary}},
			section{Title: "Rationale", Table: factorsTable(&r.Derived), Buttons: create},
		), nil
	},
}

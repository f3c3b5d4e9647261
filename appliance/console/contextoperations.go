package console

import (
	"net/url"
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
		{Name: "days", Label: "Rotation period (days)", Kind: numberField, Value: strconv.Itoa(days), Help: "0 disables time-based rotation."},
		{Name: "after", Label: "Rotation threshold (messages)", Kind: numberField, Value: strconv.FormatUint(after, 10), Help: "0 disables usage-based rotation."},
	}
}

// layerFields are the form fields that classify a context's data. The API recommends an algorithm based on this
// classification.
var layerFields = []field{
	{Name: "sensitivity", Label: "Sensitivity", Kind: selectField, Choices: []choice{
		{Value: "", Label: "not specified"}, {Value: "low", Label: "low: disclosure causes no harm"}, {Value: "medium", Label: "medium: disclosure is embarrassing"},
		{Value: "high", Label: "high: disclosure harms individuals or the organization"}, {Value: "critical", Label: "critical: disclosure is catastrophic"},
	}},
	{Name: "kinds", Label: "Data types", Kind: multiSelectField, Choices: []choice{
		{Value: "pii", Label: "Personal data (PII)"}, {Value: "phi", Label: "Health data (PHI)"}, {Value: "pci", Label: "Payment card data (PCI)"},
	}},
	{Name: "years", Label: "Confidentiality period (years)", Kind: numberField, Help: "Long periods require a post-quantum algorithm."},
}

var contextOperations = []*operation{
	applyRecommendationOperation,
	{
		name: "create-context", permission: rbac.CreateContext, label: "Create context", title: "Create context", button: "Create context",
		command: "cryptoserve context create NAME", returnURL: func(string) string { return pageURL("contexts") }, notice: "The context was created.",
		fields: func(v *request, _ string) ([]field, error) {
			algorithm, err := algorithmField(v, choice{Label: "Recommended for the classification"},
				"Without a classification, the default is AES-256-GCM. A post-quantum algorithm adds over 1 KB to each ciphertext.")
			classification := withSubmitted(layerFields, formValues{v.r.URL.Query()}) // from a recommendation
			rotation := rotationFields(0, 0)
			rotation[0].Help = "0 uses the period recommended for the data classification. If you do not classify the data, " +
				"0 disables time-based rotation."
			return slices.Concat([]field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Applications pass this name in " +
					"every request. It cannot be changed later."},
				{Name: "description", Label: "Description", Kind: textField},
			}, classification, []field{
				algorithm, {Name: "self", Label: "Allow developers to grant this context to their own applications", Kind: checkboxField},
			}, advanced(rotation...)), err
		},
		run: createContext,
	},
	{
		name: "rotate-context", permission: rbac.RotateContext, label: "Rotate", title: "Rotate the key of {}", planName: "context.rotate", returnURL: contextURL,
		command: "cryptoserve context rotate {}", notice: "The key was rotated. New data is encrypted with the " +
			"new version; older versions can still decrypt.",
		fields: forceLookupsFields,
		run: func(v *request, name string, f formValues) (outcome, error) {
			rotated, err := v.api.RotateWith(v.ctx, name, wire.RotateRequest{Force: f.forced()})
			if rotated.MessageKeysExpireAt == "" {
				return outcome{}, err
			}
			return doneWithWarning("Applications may write under the previous version until its last message key expires at " +
				preciseTimeCell(rotated.MessageKeysExpireAt).Text + ". Rewrap their data after that time."), nil
		},
	},
	{
		name: "change-context", permission: rbac.ChangeContext, label: "Edit", title: "Edit context {}", returnURL: contextURL, button: "Save",
		command: "cryptoserve context change {}", notice: "The context was saved.",
		fields: func(v *request, name string) ([]field, error) {
			c, err := editedContext(v, name)
			if err != nil {
				return nil, err
			}
			algorithm, err := changeAlgorithmFields(v, &c.Context)
			return slices.Concat([]field{
				{Name: "description", Label: "Description", Kind: textField, Value: c.Description},
				{Name: "self", Label: "Allow developers to grant this context to their own applications", Kind: checkboxField, Value: checkboxValue(c.SelfService)},
				{Name: "strict", Label: "Strict consistency: confirm authorization with a quorum on every request", Kind: checkboxField, Value: checkboxValue(c.Consistency == "strict")},
				{
					Name: "lent", Label: "Lifetime of client-side message keys (seconds)", Kind: numberField,
					Value: strconv.Itoa(c.ClientKeySeconds), Help: "Applications can use a client-side key to " +
						"encrypt locally. Local operations are not audited. 0 disables client-side keys.",
				},
			}, algorithm, rotationFields(c.RotationDays, c.RotateAfter), []field{forceField(movesLookups)}), err
		},
		run: changeContext,
	},
	{
		name: "disable-context", permission: rbac.DisableContext, label: "Disable", title: "Disable context {}", planName: "context.disable", returnURL: contextURL,
		command: "cryptoserve context disable {}", notice: "The context was disabled. Requests that use it are " +
			"rejected until you enable it.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.DisableContext(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "enable-context", permission: rbac.EnableContext, label: "Enable", title: "Enable context {}", returnURL: contextURL,
		command: "cryptoserve context enable {}", notice: "The context was enabled.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.EnableContext(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "delete-context", permission: rbac.DeleteContext, label: "Delete", title: "Delete context {}", planName: "context.delete",
		returnURL: func(string) string { return pageURL("contexts") }, command: "cryptoserve context delete {} --yes", notice: "The context was deleted.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			return outcome{}, v.api.DeleteContext(v.ctx, name)
		},
	},
	{
		name: "context-minimum", permission: rbac.SetMinimumVersion, label: "Set minimum version", title: "Set the minimum key version of {}", planName: "context.minimum-version",
		returnURL: contextURL, command: "cryptoserve context minimum-version {} VERSION", notice: "The minimum key version was " +
			"set. Older versions can no longer decrypt.",
		fields: minimumField,
		run: func(v *request, name string, f formValues) (outcome, error) {
			version, err := f.number("version")
			if err != nil {
				return outcome{}, err
			}

			minimum, err := v.api.SetContextMinimumWith(v.ctx, name, wire.MinimumVersion{Version: uint32(version), Force: f.forced()})
			return doneWithWarning(minimum.Warning), err
		},
	},
}

// doneWithWarning shows the warning of a successful operation, if there is one.
func doneWithWarning(warning string) outcome {
	if warning == "" {
		return outcome{}
	}
	return doneWithWarnings([]string{warning})
}

func doneWithWarnings(warnings []string) (out outcome) {
	if len(warnings) > 0 {
		out.sections = []section{{Alerts: []alert{{Level: "warn", Lines: warnings}}}}
	}
	return out
}

func minimumField(*request, string) ([]field, error) {
	return []field{{
		Name: "version", Label: "Minimum key version", Kind: numberField, Required: true, Help: "Key versions below this number " +
			"can no longer be used. 0 allows all versions.",
	}, forceField("a blocked version has valid message keys or serves lookups")}, nil
}

const daysPerYear = 365

func createContext(v *request, _ string, f formValues) (outcome, error) {
	days, err := f.number("days")
	if err != nil {
		return outcome{}, err
	}
	after, err := f.number("after")
	if err != nil {
		return outcome{}, err
	}
	layers, err := parseLayers(f)
	if err != nil {
		return outcome{}, err
	}
	in := wire.CreateContextRequest{
		Layers: layers, Algorithm: f.text("algorithm"),
		Name: f.text("name"), Description: f.text("description"), SelfService: f.checked("self"), RotateAfter: uint32(after), //nolint:gosec // formValues.number checks the range
	}
	if days > 0 {
		in.RotationDays = &days
	}
	made, err := v.api.CreateContext(v.ctx, in)
	out := doneWithWarnings(made.Warnings)
	out.returnURL = contextURL(made.Name)
	return out, err
}

// parseLayers returns the data classification in a form, or nil if the user left it empty.
func parseLayers(f formValues) (*wire.Layers, error) {
	years, err := f.number("years")
	if err != nil {
		return nil, err
	}
	kinds := f.Values["kinds"]
	sensitivity := f.text("sensitivity")
	if sensitivity == "" && len(kinds) == 0 && years == 0 {
		return nil, nil //nolint:nilnil // no classification
	}
	layers := &wire.Layers{DataIdentity: wire.DataIdentity{Category: string(classify.GeneralData), Sensitivity: sensitivity}}
	if sensitivity == "" {
		layers.DataIdentity.Sensitivity = "medium"
	}
	for _, kind := range kinds {
		switch kind {
		case "pii":
			layers.DataIdentity.PII, layers.DataIdentity.Category = true, string(classify.PersonalIdentifier)
		case "phi":
			layers.DataIdentity.PHI, layers.DataIdentity.Category = true, string(classify.Health)
		case "pci":
			layers.DataIdentity.PCI, layers.DataIdentity.Category = true, string(classify.Financial)
		}
	}
	layers.ThreatModel.ProtectionLifetimeDays = uint32(years * daysPerYear) //nolint:gosec // formValues.number checks the range
	return layers, nil
}

// changeContext updates a context, preserving the settings that the form does not include.
func changeContext(v *request, name string, f formValues) (outcome, error) {
	days, err := f.number("days")
	if err != nil {
		return outcome{}, err
	}
	after, err := f.number("after")
	if err != nil {
		return outcome{}, err
	}
	lent, err := f.number("lent")
	if err != nil {
		return outcome{}, err
	}
	c, err := editedContext(v, name)
	if err != nil {
		return outcome{}, err
	}
	in := unchangedContext(&c.Context)
	in.Description, in.Algorithm, in.SelfService = f.text("description"), f.text("algorithm"), f.checked("self")
	in.RotationDays, in.RotateAfter = &days, uint32(after) //nolint:gosec // formValues.number checks the range
	in.ClientKeySeconds, in.Consistency = lent, "lease"
	if f.checked("relax") {
		if _, err := relaxPolicy(v, &in); err != nil {
			return outcome{}, err
		}
	}
	if f.checked("strict") {
		in.Consistency = "strict"
	}

	in.Force = f.forced()
	changed, err := v.api.ChangeContext(client.WithBase(v.ctx, c.Context), name, in)

	// The context's page shows the warnings that last.
	news := slices.DeleteFunc(changed.Warnings, func(w string) bool { return slices.Contains(c.Warnings, w) })
	return doneWithWarnings(news), err
}

// explainContextOperation previews the algorithm for a data classification without creating a context.
var explainContextOperation = &operation{
	name: "explain-context", permission: rbac.ExplainContext, after: "create-context", label: "Recommend algorithm", title: "Get an algorithm recommendation",
	button: "Show recommendation", returnURL: func(string) string { return pageURL("contexts") }, command: "cryptoserve context explain FILE", notice: "Algorithm recommendation",
	fields: func(*request, string) ([]field, error) { return layerFields, nil },
	run: func(v *request, _ string, f formValues) (outcome, error) {
		layers, err := parseLayers(f)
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

		return outcome{sections: []section{
			{Facts: facts, Text: []string{r.Derived.Detail.Summary}},
			{Title: "Rationale", Table: factorsTable(&r.Derived), Buttons: create},
		}}, nil
	},
}

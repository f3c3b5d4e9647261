package console

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/directory"
)

func contextsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Context", "Algorithm", "Status", "Version", "Description"},
		Empty: "No contexts found. A context is a class of data, such as user-pii or invoices, with its own keys, " +
			"algorithm and policies. Create a context, then grant it to an application.",
	}
	err := fillTable(v, t, v.api.AllContexts, func(c *wire.Context) []cell {
		if c.Transit != nil && c.Transit.Deleted {
			c.Status += " (key deleted)"
		}
		return []cell{linkCell(c.Name, "contexts", c.Name), text(c.Algorithm), stateCell(c.Status), countCell(c.Version), text(c.Description)}
	})
	return &page{
		Title: "Contexts", Buttons: v.buttons("", "create-context"), Sections: []section{{Filter: v.nameFilter("contexts"), Table: t}},
	}, err
}

func contextPage(v *request) (*page, error) {
	c, err := v.api.Context(v.ctx, v.pathValue("name"))
	if err != nil {
		return nil, err
	}
	change := "disable-context"
	if c.Status != "active" {
		change = "enable-context"
	}
	p := &page{
		Title: c.Name, Parent: &link{Text: "Contexts", URL: pageURL("contexts")}, Lead: c.Description,
		Buttons: v.buttons(c.Name, "rotate-context", "change-context", "context-minimum", change, "delete-context"),
	}
	facts := []fact{
		{"Status", stateCell(c.Status)}, {"Algorithm in use", text(c.Algorithm)}, {"Key rotation", text(formatRotation(c.RotationDays, c.RotateAfter))},
		{"Authorization consistency", text(map[string]string{"strict": "strict (quorum check on every request)"}[c.Consistency])},
		{"Self-service grants", boolCell(c.SelfService)}, {"Created", timeCell(c.CreatedAt)},
	}
	if facts[3].Value.Text == "" {
		facts[3].Value.Text = "lease (each node authorizes requests locally while it holds a lease)"
	}
	if c.Grants != nil {
		facts = append(facts, fact{"Applications with a grant", countCell(*c.Grants)})
	}
	if c.MinimumVersion > 0 {
		facts = append(facts, fact{"Minimum key version", countCell(c.MinimumVersion)})
	}
	p.Sections = []section{{Facts: append(facts, transitFacts(&c.Context)...)}}
	if len(c.Warnings) > 0 {
		p.Alert = &alert{Level: "warn", Lines: c.Warnings}
	}
	if d := c.Derived; d != nil {
		p.Sections = append(p.Sections, recommendationSection(c.Algorithm, d))
	}
	versions, err := versionsSection(v, func(ctx context.Context, p *client.Page) iter.Seq2[wire.Version, error] {
		return v.api.AllContextVersions(ctx, c.Name, p)
	})
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, versions)
	if c.Status == "active" && c.Transit == nil {
		p.Sections = append(p.Sections, contextExample(v, &c.Context))
	}
	return p, nil
}

// contextExample shows how to encrypt in a context, with commands that the user's roles allow.
func contextExample(v *request, c *wire.Context) section {
	name, app := interview.ShellQuote(c.Name), interview.ShellQuote("try-"+c.Name)
	text := "Log in with the CLI, then register a test application and encrypt with its credential file."
	register := "cryptoserve app register " + app + " --context " + name + " --out-dir " + app + "\n"
	file := app + "/app_*.json"
	if !rbac.MayGrant(v.roles(), &directory.Context{SelfService: c.SelfService}) {
		text = "Ask an administrator to run 'cryptoserve app grant APPLICATION " + name + " --add', and replace FILE with " +
			"that application's credential file."
		register, file = "", "FILE"
	}
	return section{
		Title: "Example", Text: []string{"Only applications can encrypt. " + text},
		Code: &code{Label: "CLI", Text: register + fmt.Sprintf("echo hello | cryptoserve encrypt --context %s --token-file %s", name, file)},
	}
}

// transitFacts describes a context that was created or imported through the Vault-compatible API.
func transitFacts(c *wire.Context) []fact {
	t := c.Transit
	if t == nil {
		return nil
	}
	format := strconv.Itoa(c.Format)
	if c.Format == directory.FormatTransit {
		format = "transit (no key commitment)"
	}
	return []fact{
		{"Transit key type", text(t.Type)}, {"Ciphertext format", text(format)}, {"Derived", boolCell(t.Derived)},
		{"Convergent", boolCell(t.Convergent)}, {"Deletion by applications", boolCell(t.DeletionAllowed)}, {"Deleted", boolCell(t.Deleted)},
	}
}

// recommendationSection compares the algorithm in use with the one that the context's data classification recommends.
func recommendationSection(inUse string, d *wire.Derived) section {
	s := section{Title: "Algorithm recommendation", Table: factorsTable(d)}
	if d.Algorithm == inUse {
		s.Text = []string{"This context uses " + inUse + ", the algorithm recommended for its data classification."}
		return s
	}
	s.Alerts = []alert{{
		Level: "notice", Lines: []string{"Recommended: " + d.Algorithm + " (not in use)"},
		Next: "This context encrypts with " + inUse + ". The recommendation is based on the data classification below.",
	}}
	return s
}

// factorsTable lists how each attribute of the data classification affected the recommendation.
func factorsTable(d *wire.Derived) *table {
	t := &table{Columns: []string{"Data classification", "Effect on the recommendation"}, Empty: "The data has not been classified."}
	for _, f := range d.Detail.Factors {
		t.Rows = append(t.Rows, []cell{text(f.Input), text(f.Consequence)})
	}
	return t
}

func formatRotation(days int, after uint64) string {
	var when []string
	if days > 0 {
		when = append(when, "after "+plural(days, "day"))
	}
	if after > 0 {
		when = append(when, "after "+groupDigits(strconv.FormatUint(after, 10))+" messages")
	}
	if len(when) == 0 {
		return "manual only"
	}
	return strings.Join(when, " or ")
}

// versionsSection lists key versions with their usage counts. It is empty if the user may not list versions.
func versionsSection(v *request, all func(context.Context, *client.Page) iter.Seq2[wire.Version, error]) (section, error) {
	if !v.can(rbac.ListVersions) {
		return section{}, nil
	}
	t := &table{Columns: []string{"Version", "State", "Created", "Encrypt/sign operations", "Decrypt/verify operations", "Last decrypt/verify", "Key ID"}}
	err := fillTable(v, t, all, func(ver *wire.Version) []cell {
		now := stateCell(ver.State)
		if ver.DestroyAt != "" && ver.DestroyedAt == "" {
			now = cell{Text: "destruction scheduled for " + timeCell(ver.DestroyAt).Text, State: "warn"}
		}
		number := strconv.Itoa(int(ver.Version))
		if ver.Active {
			number += " (current)"
		}
		return []cell{
			text(number), now, timeCell(ver.CreatedAt), countCell(ver.Protected), countCell(ver.Processed), timeCell(ver.LastProcessedAt), linkCell(ver.KeyID, "versions", ver.KeyID),
		}
	})
	return section{Title: "Key versions", Table: t}, err
}

func contextURL(name string) string { return pageURL("contexts", name) }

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
	{
		name: "create-context", permission: rbac.CreateContext, label: "Create context", title: "Create context", button: "Create context",
		command: "cryptoserve context create NAME", returnURL: func(string) string { return pageURL("contexts") }, notice: "The context was created.",
		fields: func(*request, string) ([]field, error) {
			rotation := rotationFields(0, 0)
			rotation[0].Help = "0 uses the period recommended for the data classification. If you do not classify the data, " +
				"0 disables time-based rotation."
			return slices.Concat([]field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Applications pass this name in " +
					"every request. It cannot be changed later."},
				{Name: "description", Label: "Description", Kind: textField},
			}, layerFields, []field{{Name: "self", Label: "Allow developers to grant this context to their own applications", Kind: checkboxField}}, rotation), nil
		},
		run: createContext,
	},
	{
		name: "rotate-context", permission: rbac.RotateContext, label: "Rotate", title: "Rotate the key of {}", planName: "context.rotate", returnURL: contextURL,
		command: "cryptoserve context rotate {}", notice: "The key was rotated. New data is encrypted with the " +
			"new version; older versions can still decrypt.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.Rotate(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "change-context", permission: rbac.ChangeContext, label: "Edit", title: "Edit context {}", returnURL: contextURL, button: "Save",
		command: "cryptoserve context change {}", notice: "The context was saved.",
		fields: func(v *request, name string) ([]field, error) {
			c, err := v.api.Context(v.ctx, name)
			if err != nil {
				return nil, err
			}
			return append([]field{
				{Name: "description", Label: "Description", Kind: textField, Value: c.Description},
				{Name: "self", Label: "Allow developers to grant this context to their own applications", Kind: checkboxField, Value: checkboxValue(c.SelfService)},
				{Name: "strict", Label: "Strict consistency: confirm authorization with a quorum on every request", Kind: checkboxField, Value: checkboxValue(c.Consistency == "strict")},
				{
					Name: "lent", Label: "Lifetime of client-side message keys (seconds)", Kind: numberField,
					Value: strconv.Itoa(c.ClientKeySeconds), Help: "Applications can use a client-side key to " +
						"encrypt locally. Local operations are not audited. 0 disables client-side keys.",
				},
			}, rotationFields(c.RotationDays, c.RotateAfter)...), nil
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
			if err == nil {
				_, err = v.api.SetContextMinimum(v.ctx, name, uint32(version))
			}
			return outcome{}, err
		},
	},
}

func minimumField(*request, string) ([]field, error) {
	return []field{{
		Name: "version", Label: "Minimum key version", Kind: numberField, Required: true, Help: "Key versions below this number " +
			"can no longer be used. 0 allows all versions.",
	}}, nil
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
		Layers: layers,
		Name:   f.text("name"), Description: f.text("description"), SelfService: f.checked("self"), RotateAfter: uint32(after), //nolint:gosec // formValues.number checks the range
	}
	if days > 0 {
		in.RotationDays = &days
	}
	made, err := v.api.CreateContext(v.ctx, in)
	return outcome{returnURL: contextURL(made.Name)}, err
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
	c, err := v.api.Context(v.ctx, name)
	if err != nil {
		return outcome{}, err
	}
	in := wire.ChangeContextRequest{
		Revision: c.Revision, Description: f.text("description"), AlgorithmPolicy: &c.AlgorithmPolicy, Layers: c.Layers,
		RotationDays: &days, RotateAfter: uint32(after), SelfService: f.checked("self"), Consistency: "lease", //nolint:gosec // formValues.number checks the range
		ClientKeySeconds: lent,
	}
	if f.checked("strict") {
		in.Consistency = "strict"
	}
	_, err = v.api.ChangeContext(v.ctx, name, in)
	return outcome{}, err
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
		return outcome{sections: []section{
			{Facts: []fact{{"Algorithm for a new context", text(r.Algorithm)}, {"Key rotation", text(formatRotation(int(r.Derived.RotationDays), 0))}}, Text: []string{r.Derived.Detail.Summary}},
			{Title: "Rationale", Table: factorsTable(&r.Derived)},
		}}, nil
	},
}

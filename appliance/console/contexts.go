package console

import (
	"context"
	"iter"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/classify"
)

func contextsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Context", "Algorithm", "State", "Version", "What it is for"},
		Empty: "A context is a class of data with an algorithm and rules of its own, such as user-pii or invoices. " +
			"Make one, then let an application use it.",
	}
	err := fillTable(v, t, v.api.AllContexts, func(c *wire.Context) []cell {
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
		Buttons: v.buttons(c.Name, "rotate-context", "change-context", change, "delete-context"),
	}
	facts := []fact{
		{"State", stateCell(c.Status)}, {"Algorithm", text(c.Algorithm)}, {"Rotated", text(formatRotation(c.RotationDays, c.RotateAfter))},
		{"Rights are checked", text(map[string]string{"strict": "with the majority, at every call"}[c.Consistency])},
		{"Developers may grant it", boolCell(c.SelfService)}, {"Made", timeCell(c.CreatedAt)},
	}
	if facts[3].Value.Text == "" {
		facts[3].Value.Text = "by this node, as long as it has a lease"
	}
	if c.Grants != nil {
		facts = append(facts, fact{"Applications that may use it", countCell(*c.Grants)})
	}
	if c.MinimumVersion > 0 {
		facts = append(facts, fact{"Oldest version in use", countCell(c.MinimumVersion)})
	}
	p.Sections = []section{{Facts: facts}}
	if len(c.Warnings) > 0 {
		p.Alert = &alert{Level: "warn", Lines: c.Warnings}
	}
	if d := c.Derived; d != nil {
		why := section{Title: "Why this algorithm", Text: []string{d.Detail.Summary}}
		why.Table = factorsTable(d)
		p.Sections = append(p.Sections, why)
	}
	versions, err := versionsSection(v, func(ctx context.Context, p *client.Page) iter.Seq2[wire.Version, error] {
		return v.api.AllContextVersions(ctx, c.Name, p)
	})
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, versions, section{
		Title: "Use it", Code: &code{Label: "With the command line", Text: "echo hello | cryptoserve encrypt --context " + shellQuote(c.Name)},
	})
	return p, nil
}

// factorsTable lists how each attribute of the data classification affected the recommendation.
func factorsTable(d *wire.Derived) *table {
	t := &table{Columns: []string{"What you said", "What follows"}, Empty: "Nothing was said about the data."}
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
		return "by people only"
	}
	return strings.Join(when, " or ")
}

// versionsSection lists key versions with their usage counts. It is empty if the user may not list versions.
func versionsSection(v *request, all func(context.Context, *client.Page) iter.Seq2[wire.Version, error]) (section, error) {
	if !v.can(rbac.ListVersions) {
		return section{}, nil
	}
	t := &table{Columns: []string{"Version", "State", "Made", "Protected", "Opened", "Last opened", "Key id"}}
	err := fillTable(v, t, all, func(ver *wire.Version) []cell {
		now := stateCell(ver.State)
		if ver.DestroyAt != "" && ver.DestroyedAt == "" {
			now = cell{Text: "destroyed on " + timeCell(ver.DestroyAt).Text, State: "warn"}
		}
		number := strconv.Itoa(int(ver.Version))
		if ver.Active {
			number += " (protects)"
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
		{Name: "days", Label: "Rotate after days", Kind: numberField, Value: strconv.Itoa(days), Help: "0 is never."},
		{Name: "after", Label: "Rotate after messages", Kind: numberField, Value: strconv.FormatUint(after, 10), Help: "0 is never."},
	}
}

// layerFields are the data classification fields from which the recommended algorithm is derived.
var layerFields = []field{
	{Name: "sensitivity", Label: "How bad is it if others read it?", Kind: selectField, Choices: []choice{
		{Value: "", Label: "not said"}, {Value: "low", Label: "no harm"}, {Value: "medium", Label: "embarrassing"},
		{Value: "high", Label: "harms people or the company"}, {Value: "critical", Label: "a disaster"},
	}},
	{Name: "kinds", Label: "It holds", Kind: multiSelectField, Choices: []choice{
		{Value: "pii", Label: "data about people"}, {Value: "phi", Label: "health data"}, {Value: "pci", Label: "payment cards"},
	}},
	{Name: "years", Label: "Years for which it must stay secret", Kind: numberField, Help: "Long times ask for algorithms that quantum computers cannot break."},
}

var contextOperations = []*operation{
	{
		name: "create-context", permission: rbac.CreateContext, label: "New context", title: "Make a context", button: "Make it",
		command: "cryptoserve context create NAME", returnURL: func(string) string { return pageURL("contexts") }, notice: "The context is there.",
		fields: func(*request, string) ([]field, error) {
			return slices.Concat([]field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Programs name it in each call. It cannot be changed."},
				{Name: "description", Label: "What the data is", Kind: textField},
			}, layerFields, []field{{Name: "self", Label: "Developers may grant it to their applications", Kind: checkboxField}}, rotationFields(0, 0)), nil
		},
		run: createContext,
	},
	{
		name: "rotate-context", permission: rbac.RotateContext, label: "Rotate", title: "Give {} a new key version", planName: "context.rotate", returnURL: contextURL,
		command: "cryptoserve context rotate {}", notice: "A new key version protects from now on. Older ones still open what they protected.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.Rotate(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "change-context", permission: rbac.ChangeContext, label: "Change", title: "Change {}", returnURL: contextURL, button: "Save",
		command: "cryptoserve context change {}", notice: "Saved.",
		fields: func(v *request, name string) ([]field, error) {
			c, err := v.api.Context(v.ctx, name)
			if err != nil {
				return nil, err
			}
			return append([]field{
				{Name: "description", Label: "What the data is", Kind: textField, Value: c.Description},
				{Name: "self", Label: "Developers may grant it to their applications", Kind: checkboxField, Value: checkboxValue(c.SelfService)},
				{Name: "strict", Label: "Ask the majority of nodes about rights at every call", Kind: checkboxField, Value: checkboxValue(c.Consistency == "strict")},
				{
					Name: "lent", Label: "Seconds for which applications may use a message key by themselves", Kind: numberField,
					Value: strconv.Itoa(c.ClientKeySeconds), Help: "0 is never. What they do with it is not in the audit log.",
				},
			}, rotationFields(c.RotationDays, c.RotateAfter)...), nil
		},
		run: changeContext,
	},
	{
		name: "disable-context", permission: rbac.DisableContext, label: "Disable", title: "Disable {}", planName: "context.disable", returnURL: contextURL,
		command: "cryptoserve context disable {}", notice: "The context serves nothing until it is enabled.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.DisableContext(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "enable-context", permission: rbac.EnableContext, label: "Enable", title: "Enable {}", returnURL: contextURL,
		command: "cryptoserve context enable {}", notice: "The context serves again.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			_, err := v.api.EnableContext(v.ctx, name)
			return outcome{}, err
		},
	},
	{
		name: "delete-context", permission: rbac.DeleteContext, label: "Delete", title: "Delete {}", planName: "context.delete",
		returnURL: func(string) string { return pageURL("contexts") }, command: "cryptoserve context delete {} --yes", notice: "The context is gone.",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			return outcome{}, v.api.DeleteContext(v.ctx, name)
		},
	},
	{
		name: "context-minimum", permission: rbac.SetMinimumVersion, label: "Close older versions", title: "Close old key versions of {}", planName: "context.minimum-version",
		returnURL: contextURL, command: "cryptoserve context minimum-version {} VERSION", notice: "Older versions open nothing any more.",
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
		Name: "version", Label: "Oldest version that stays in use", Kind: numberField, Required: true, Help: "0 opens all again.",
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
		Name:   f.text("name"), Description: f.text("description"), SelfService: f.checked("self"), RotateAfter: uint32(after), //nolint:gosec // a form has no larger number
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
		return nil, nil //nolint:nilnil // nothing was said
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
	layers.ThreatModel.ProtectionLifetimeDays = uint32(years * daysPerYear) //nolint:gosec // a form has no larger number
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
		RotationDays: &days, RotateAfter: uint32(after), SelfService: f.checked("self"), Consistency: "lease", //nolint:gosec // a form has no larger number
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
	name: "explain-context", permission: rbac.ExplainContext, after: "create-context", label: "Which algorithm?", title: "Which algorithm would a context get?",
	button: "Tell me", returnURL: func(string) string { return pageURL("contexts") }, command: "cryptoserve context explain FILE", notice: "Nothing was made",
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
			{Facts: []fact{{"Algorithm", text(r.Algorithm)}, {"Rotated", text(formatRotation(int(r.Derived.RotationDays), 0))}}, Text: []string{r.Derived.Detail.Summary}},
			{Title: "Why", Table: factorsTable(&r.Derived)},
		}}, nil
	},
}

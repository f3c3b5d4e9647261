package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/manual"
	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/clustersettings"
)

const applySettingsCommand = "cryptoserve cluster settings apply --file FILE"

// settingsForm is the form of a group of cluster settings or of an entry; see settings.html.
type settingsForm struct {
	URL, CancelURL string
	Plan, Tested   string // see formState and settingsEditor.tested
	Fields         []settingField
	Advanced       []settingField // folded, unless AdvancedOpen is set
	AdvancedOpen   bool
	Deletes        bool // the tested change deletes data
	ReadOnly       bool
	Remove         bool
	Warnings       *field // the checkbox that accepts them
	Force          *field // the checkbox that accepts the risks
}

// settingField is an input of a settingsForm.
type settingField struct {
	field
	Key, Status, Error, ManualURL string
	Effective, Placeholder        string
	Held                          string // see holdSecret
	Clear                         *field // the checkbox that removes a secret
}

func settingsGroupURL(g *settingsform.Group) string { return pageURL("cluster-settings", g.Name) }

// settingURL returns the URL of a setting's field.
func settingURL(key string) string {
	if k, _ := clustersettings.Lookup(key); k.List {
		return settingsGroupURL(settingsform.GroupOf(key)) // lists come first
	}
	return settingsGroupURL(settingsform.GroupOf(key)) + "#f-" + key
}

// entryURL returns the URL of the form for an entry of a list.
func entryURL(list string, query url.Values) string {
	query.Set("list", list)
	return settingURL(list) + "?" + query.Encode()
}

// entryNoun returns the word for an entry of a list, such as "sink".
func entryNoun(list string) string {
	if noun, isPlural := strings.CutSuffix(list[strings.LastIndex(list, ".")+1:], "s"); isPlural {
		return noun
	}
	return "entry"
}

func settingsGroupsSection(s *wire.ClusterSettings) section {
	t := &table{Columns: []string{"Group", "Settings that are set"}}
	for _, g := range settingsform.Groups {
		var set []string
		for _, f := range g.Settings() {
			if f.Get(s.Values) != nil {
				set = append(set, f.Name)
			} else if setupNote(s, f.Name) != "" {
				set = append(set, f.Name+" (initial setup)")
			}
		}
		t.Rows = append(t.Rows, []cell{{Text: g.Title, URL: settingsGroupURL(g)}, listCell(set, "none")})
	}
	return section{Title: "Groups", Table: t}
}

// page returns the form below the given sections.
func (e *settingsEditor) page(why *alert, sections ...section) *page {
	p := &page{Alert: why, Sections: sections, ManualURL: manual.URL(e.group.Manual)}
	p.Title, p.Parent = e.heading()
	if r := e.settings.Request; r != nil && why == nil {
		p.Alert = &alert{
			Level:   "notice",
			Lines:   []string{"A change by " + r.RequestedBy + " awaits approval, and is not shown here."},
			Buttons: []link{{Text: "View request", URL: clusterSettingsURL("")}},
		}
	}
	if e.list == "" {
		p.Lead = "An empty field uses its value from initial setup, or else its default."
	}

	state := newFormState(e.v.formID(), e.storedDigest(), e.storedFields())
	form := &settingsForm{
		URL: e.v.r.URL.RequestURI(), CancelURL: p.Parent.URL, Plan: state.String(), Tested: e.tested,
		ReadOnly: !e.v.can(rbac.ChangeClusterSettings), Remove: e.remove, Deletes: e.deletes,
	}
	if e.warned {
		form.Warnings = e.checkbox(warningsField, "Proceed despite warnings")
	}
	if e.risky {
		form.Force = e.checkbox(forceName, forceField(settingsRisks).Label)
	}
	e.addFields(form)
	for _, f := range e.group.Settings() {
		if f.Type == settingsform.Entries && e.list == "" && len(e.v.r.PostForm) == 0 {
			p.Sections = append(p.Sections, e.listSection(f))
		}
	}
	if len(form.Fields)+len(form.Advanced) > 0 || e.remove {
		p.Sections = append(p.Sections, section{Settings: form})
	}
	p.Sections = append(p.Sections, section{Code: exampleCommand(applySettingsCommand)})
	return p
}

// addFields puts the required fields first, and folds the advanced ones unless one of them has a value or a problem.
func (e *settingsEditor) addFields(form *settingsForm) {
	variant := ""
	if selector := settingsform.Selector(e.list); selector != nil {
		variant = e.text(selector)
	}

	byRank := map[settingsform.Rank][]settingField{}
	for _, f := range e.fields {
		if !e.shows(f) {
			continue
		}

		input := e.field(f)
		rank := f.Rank(variant)
		input.Required = rank == settingsform.Required
		byRank[rank] = append(byRank[rank], input)

		inUse := f.Get(e.stored) != nil || input.Value != "" || input.Held != "" || input.Error != ""
		if inUse && rank == settingsform.Advanced {
			form.AdvancedOpen = true
		}
	}

	form.Fields = slices.Concat(byRank[settingsform.Required], byRank[settingsform.Common])
	form.Advanced = byRank[settingsform.Advanced]
}

// inherited returns the value that applies while a field is empty, or the zero value if that is not known.
func (e *settingsEditor) inherited(f *settingsform.Field) settingValue {
	switch {
	case f.List != "":
		return settingValue{f.Default, "default"}
	case f.Get(e.stored) == nil:
		return effectiveValue(&e.settings, f.Name)
	default:
		return settingValue{}
	}
}

func (e *settingsEditor) heading() (title string, parent *link) {
	parent = &link{Text: e.group.Title, URL: settingsGroupURL(e.group)}
	switch {
	case e.list == "":
		return e.group.Title, &link{Text: "Cluster settings", URL: clusterSettingsURL("")}
	case e.entry == "":
		return "Add " + entryNoun(e.list), parent
	case e.remove:
		return "Remove " + entryNoun(e.list) + " " + e.entry, parent
	}
	return e.entry, parent
}

func (e *settingsEditor) checkbox(name, label string) *field {
	return &field{Name: name, Label: label, Kind: checkboxField, Value: e.input.Get(name)}
}

// text returns the user's input for a field, or else its stored value.
func (e *settingsEditor) text(f *settingsform.Field) string {
	if e.input.Has(f.Name) {
		return e.input.Get(f.Name)
	}
	return settingsform.Text(f.Get(e.stored))
}

// shows reports whether a field applies to the entry's variant, or has a value that the user may need to remove.
func (e *settingsEditor) shows(f *settingsform.Field) bool {
	if len(f.Variants) == 0 || f.Get(e.stored) != nil || e.text(f) != "" || e.held[f.Name] != "" {
		return true
	}
	variant := e.text(settingsform.Selector(e.list))
	return variant == "" || slices.Contains(f.Variants, variant)
}

var settingFormats = map[string]string{
	settingsform.Strings:  " One per line.",
	settingsform.Mapping:  " One per line, as NAME: VALUE, VALUE.",
	settingsform.Duration: " The unit is d, h, m or s.",
}

func (e *settingsEditor) field(f *settingsform.Field) settingField {
	out := settingField{
		field: field{Name: f.Name, Label: f.Label(), Kind: textField, Help: f.Help + settingFormats[f.Type]},
		Key:   f.Key(), Status: e.status(f), Error: sentence(e.invalid[f.Name]), Held: e.held[f.Name],
	}

	inherited := e.inherited(f)
	out.Effective = effectiveValue(&e.settings, f.Key()).String()
	if !f.Secret {
		out.Placeholder = inherited.text
	}

	if f.Manual != "" {
		out.ManualURL = manual.URL(f.Manual)
	}
	if !f.Secret {
		out.Value = e.text(f)
	} else if out.Kind = passwordField; f.Get(e.stored) != nil || out.Held != "" {
		out.Clear = e.checkbox(clearPrefix+f.Name, "Remove this secret")
	}
	switch {
	case len(f.Choices) > 0:
		out.Kind = selectField
		values := slices.Concat([]string{""}, f.Choices)
		if !slices.Contains(values, out.Value) {
			values = append(values, out.Value)
		}
		out.Choices = choices([]string{out.Value}, values...)
		out.Choices[0].Label = "Not set"
		if inherited.text != "" {
			out.Choices[0].Label = inherited.String()
		}
	case f.PEM, f.Type == settingsform.Strings, f.Type == settingsform.Mapping, strings.Contains(out.Value, "\n"):
		out.Kind = textareaField
	}
	return out
}

// status describes a field's default, its stored value, and what keeps a change from taking effect.
func (e *settingsEditor) status(f *settingsform.Field) string {
	notes := []string{"Default: " + cmp.Or(f.Default, "none") + "."}
	switch stored := settingsform.Text(f.Get(e.stored)); {
	case e.held[f.Name] != "":
		notes = append(notes, "Leave this empty to use the secret that you entered.")
	case stored == "":
	case f.Secret:
		notes = append(notes, "Leave this empty to keep the stored secret.")
	case !f.PEM && f.List != "": // a setting shows its effective value instead
		notes = append(notes, "Current: "+strings.ReplaceAll(stored, "\n", "; ")+".")
	}
	for _, q := range e.settings.Quotas {
		if q.Name == f.Key() {
			notes = append(notes, "Highest usage: "+formatNumber(q.Used)+".")
		}
	}
	if k, _ := clustersettings.Lookup(f.Key()); k.Restart {
		notes = append(notes, "A change needs a restart of each node.")
	}
	return strings.Join(notes, " ") + e.overrides(f.Key())
}

// setupNote names the values that nodes have from initial setup for a key. It is empty if no node reports one.
func setupNote(s *wire.ClusterSettings, key string) string {
	nodes := map[string][]string{} // by value
	for _, n := range s.Nodes {
		for _, setting := range n.FromSetup {
			if setting.Key == key {
				nodes[setting.Value] = append(nodes[setting.Value], n.Name)
			}
		}
	}
	var notes []string
	for _, value := range slices.Sorted(maps.Keys(nodes)) {
		notes = append(notes, "From initial setup: "+value+" on "+strings.Join(nodes[value], ", ")+".")
	}
	return strings.Join(notes, " ")
}

func (e *settingsEditor) overrides(key string) (note string) {
	for _, n := range e.settings.Nodes {
		if slices.Contains(n.Overridden, key) {
			note += " Node " + n.Name + " overrides this in its file."
		}
	}
	return note
}

// listSection shows the entries of a list, with the buttons that change them.
func (e *settingsEditor) listSection(list *settingsform.Field) section {
	selector, mayChange := settingsform.Selector(list.Name), e.v.can(rbac.ChangeClusterSettings)
	t := &table{
		Columns: []string{"Name", "Type", ""}, Empty: "The cluster settings have no entries.",
		Note: "Entries from initial setup or a node's file appear once you adopt that node's settings. " +
			setupNote(&e.settings, list.Name) + e.overrides(list.Name),
	}
	entries := e.entries(list.Name)
	for i, name := range clustersettings.EntryNames(entries) {
		edit := entryURL(list.Name, url.Values{"entry": {name}})
		row := []cell{{Text: name, URL: edit}, text("–"), {}}
		if entry, ok := entries[i].(map[string]any); ok && selector != nil {
			row[1] = text(settingsform.Text(selector.Get(entry)))
		}
		if mayChange {
			remove := link{Text: "Remove", URL: edit + "&remove=yes", Danger: true}
			row[2].Buttons = []link{{Text: "Edit", URL: edit}, remove}
		}
		t.Rows = append(t.Rows, row)
	}
	s := section{Title: list.Label(), Text: []string{list.Help}, Table: t}
	if mayChange {
		s.Form = &formSpec{
			Get: true, Hidden: []field{{Name: "list", Value: list.Name}}, Button: "Add " + entryNoun(list.Name),
			Secondary: true,
		}
		if selector != nil {
			s.Form.Fields = []field{{
				Name: selector.Name, Label: selector.Label(), Kind: selectField,
				Choices: choices(nil, selector.Choices...),
			}}
		}
	}
	return s
}

// previewSections shows the result of a dry run.
func previewSections(c *wire.ClusterSettingsChange) []section {
	results := map[string]cell{"passed": {Text: "passed", State: "good"}, "failed": stateCell("failed")}
	unchecked := cell{Text: "not checked", State: "warn"}
	t := &table{Columns: []string{"Node", "Check", "Result"}, Empty: "No node was asked."}
	for _, n := range c.Nodes {
		validation := unchecked
		if n.Checked {
			validation = results["passed"]
		}
		t.Rows = append(t.Rows, []cell{text(n.Name), text("Validation"), validation})
		for _, probe := range n.Probes {
			result, known := results[probe.Result]
			if !known {
				result = unchecked
			}
			t.Rows = append(t.Rows, []cell{text(n.Name), {Text: probe.Setting, Mono: true, Note: probe.Detail}, result})
		}
	}
	return []section{
		{Title: "Test results", Alerts: []alert{settingsResult(c)}, Table: t},
		{Title: "Differences", Table: settingChangesTable(c.Changes)},
	}
}

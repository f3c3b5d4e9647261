package console

import (
	"time"

	"cryptoserve/api/wire"
)

// elementsPage is the style guide: it renders an example of every UI component.
func elementsPage(v *request) (*page, error) {
	all := []choice{{Value: "a", Label: "First option"}, {Value: "b", Label: "Second option", Selected: true}}
	now := time.Now().UTC()
	return &page{
		Title: "UI components", Parent: &link{Text: "Parent page", URL: basePath + "/"}, Lead: "All pages are built from these " +
			"components. DESIGN.md describes when to use each.",
		Alert:   &alert{Level: "good", Lines: []string{"The operation succeeded."}},
		Buttons: []link{{Text: "Primary action", URL: "#", Primary: true}, {Text: "Secondary action", URL: "#"}, {Text: "Destructive action", URL: "#", Danger: true}},
		Tiles: []tile{
			{Name: "Tile", Value: "Healthy", Detail: "Supporting detail", Level: "good"}, {Name: "Tile", Value: "Degraded", Detail: "Supporting detail", Level: "warn"},
			{Name: "Tile", Value: "No quorum", Detail: "Supporting detail", Level: "bad"}, tile{Name: "Tile"}.unknown("Why the value is missing"),
		},
		Checklist: []checklistItem{
			{Name: "Completed step", Detail: "What was checked.", Done: true},
			{Name: "Open step", Detail: "What is missing.", Buttons: []link{{Text: "Action", URL: "#"}}},
		},
		Sections: []section{
			{Title: "Alerts", Alerts: []alert{
				{Level: "bad", Lines: []string{"A failure that requires immediate action."}, Next: "The recommended next step."},
				{Level: "warn", Lines: []string{"A problem that requires action soon."}, Next: "The recommended next step."},
				{Level: "notice", Lines: []string{"An informational message."}},
			}},
			{Title: "Properties", Facts: []fact{
				{"Text", text("Plain text")}, {"Status", stateCell("active")}, {"Time", timeCell("2026-12-23T19:48:00Z")}, {"ID", mono("key_user-pii_0123456789abcdef")}, {"Number", countCell(1234567)},
				{"Control character", text("invoice\u202efdp.exe")},
			}},
			activitySection([]wire.Minute{{At: now.Add(-20 * time.Minute).Format(time.RFC3339), Answered: 1200, Refused: 2, WithinUS: 2500, TokenWithinUS: 500}}, now),
			{
				Title: "Table", Filter: &filter{Label: "Filter by name", Value: "inv"},
				Table: &table{Columns: []string{"Name", "Status", ""}, Rows: [][]cell{
					{linkCell("invoices", "elements"), stateCell("active"), {Buttons: []link{{Text: "Row action", URL: "#"}}}},
					{linkCell("قواعد البيانات", "elements"), stateCell("suspended"), {}}, {linkCell("user-pii", "elements"), stateCell("compromised"), {}}, {linkCell("old", "elements"), stateCell("destroyed"), {}},
				}, NextURL: "#"},
			},
			{Title: "Empty table", Table: &table{Empty: "No items found. An empty table explains how to create " +
				"the first item."}},
			{Title: "Form", Form: &formSpec{URL: basePath + "/elements", Button: "Submit", CancelURL: basePath + "/", Fields: []field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Help text for the field."}, {Name: "secret", Label: "Secret", Kind: passwordField},
				{Name: "number", Label: "Number", Kind: numberField, Value: "7"}, {Name: "long", Label: "Text area", Kind: textareaField, Value: "algorithm.security_bits >= 256"},
				{Name: "one", Label: "Select", Kind: selectField, Choices: all}, {Name: "some", Label: "Checkbox group", Kind: multiSelectField, Choices: all},
				{Name: "check", Label: "Checkbox", Kind: checkboxField}, v.pickers(field{Name: "picked", Label: "Picker"}, pickContext),
			}}},
			{Title: "Fold", Fold: &fold{Summary: "Details", Lines: []string{"A detail that few users need."}}},
			{Title: "Code block", Code: &code{Label: "CLI", Text: "cryptoserve context rotate invoices"}},
		},
	}, nil
}

// submitSample handles the form of the elements page.
func submitSample(v *request) (*page, error) {
	v.redirectWithNotice(pageURL("elements"), notDone("This form is a sample. Nothing was saved.").notice)
	return nil, nil //nolint:nilnil // the response has been written
}

package console

import (
	"time"

	"cryptoserve/api/wire"
)

// elementsPage is the style guide: it renders an example of every UI component.
func elementsPage(*request) (*page, error) {
	all := []choice{{Value: "a", Label: "one"}, {Value: "b", Label: "another", Selected: true}}
	now := time.Now().UTC()
	return &page{
		Title: "Elements", Parent: &link{Text: "The page above", URL: basePath + "/"}, Lead: "Every page is made of these and nothing else. DESIGN.md says when to use which.",
		Alert:   &alert{Level: "good", Lines: []string{"All well. 3 nodes serve, 1 may fail."}},
		Buttons: []link{{Text: "The usual next act", URL: "#", Primary: true}, {Text: "Another", URL: "#"}, {Text: "One that takes care", URL: "#", Danger: true}},
		Sections: []section{
			{Title: "Alerts", Alerts: []alert{
				{Level: "bad", Lines: []string{"Something does not work."}, Next: "What to do about it."},
				{Level: "warn", Lines: []string{"Something will not work for long."}, Next: "What to do about it."},
				{Level: "notice", Lines: []string{"Something is good to know."}},
			}},
			{Title: "Facts", Facts: []fact{
				{"Text", text("words")}, {"State", stateCell("active")}, {"Time", timeCell("2026-12-23T19:48:00Z")}, {"Id", mono("key_user-pii_0123456789abcdef")}, {"Number", countCell(1234567)},
			}},
			activitySection([]wire.Minute{{At: now.Add(-20 * time.Minute).Format(time.RFC3339), Answered: 1200, Refused: 2, WithinUS: 2500, TokenWithinUS: 500}}, now),
			{
				Title: "Table", Filter: &filter{Label: "Names that begin with", Value: "inv"},
				Table: &table{Columns: []string{"Name", "State", ""}, Rows: [][]cell{
					{linkCell("invoices", "elements"), stateCell("active"), {Buttons: []link{{Text: "An act", URL: "#"}}}},
					{linkCell("قواعد البيانات", "elements"), stateCell("suspended"), {}}, {linkCell("user-pii", "elements"), stateCell("compromised"), {}}, {linkCell("old", "elements"), stateCell("destroyed"), {}},
				}, NextURL: "#"},
			},
			{Title: "Empty table", Table: &table{Empty: "What belongs here, and how it comes."}},
			{Title: "Form", Form: &formSpec{URL: basePath + "/elements", Button: "Do it", CancelURL: basePath + "/", Fields: []field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "What helps to answer."}, {Name: "secret", Label: "Secret", Kind: passwordField},
				{Name: "number", Label: "Number", Kind: numberField, Value: "7"}, {Name: "long", Label: "Several lines", Kind: textareaField, Value: "algorithm.security_bits >= 256"},
				{Name: "one", Label: "One of some", Kind: selectField, Choices: all}, {Name: "some", Label: "Some of some", Kind: multiSelectField, Choices: all},
				{Name: "check", Label: "Yes or no", Kind: checkboxField},
			}}},
			{Title: "Text to copy", Code: &code{Label: "On the command line", Text: "cryptoserve context rotate invoices"}},
		},
	}, nil
}

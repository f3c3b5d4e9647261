package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func TestStaleFormKeepsEdits(t *testing.T) {
	form := func(team, description, owner, strict string) []field {
		return []field{
			{Name: "team", Label: "Team", Kind: textField, Value: team},
			{Name: "description", Label: "Description", Kind: textareaField, Value: description},
			{Name: "owner", Label: "Owner", Kind: selectField, Choices: choices([]string{owner}, "ann", "bob")},
			{Name: "strict", Label: "Strict", Kind: checkboxField, Value: strict},
		}
	}
	opened := form("red", "a\nb", "ann", "")
	current := form("green", "c", "bob", "yes")
	input := formValues{url.Values{
		stateField: {newFormState("id", digest(opened), opened).String()},
		"team":     {"blue"}, "description": {"a\r\nb"}, "owner": {"ann"},
	}}

	why := input.rebase(current)

	if got, want := withSubmitted(current, input), form("blue", "c", "bob", "yes"); digest(got) != digest(want) {
		t.Errorf("got the form %+v, want %+v", got, want)
	}
	if !slices.Contains(why.Lines, "“Team” is now: green") {
		t.Errorf("the alert %q omits the value that the edit would replace", why.Lines)
	}
}

func TestLineEndsAreRestored(t *testing.T) {
	for _, c := range []struct{ kind, stored, sent, want string }{
		{textareaField, "a\nb\n", "a\r\nb\r\n", "a\nb\n"},
		{textareaField, "a\r\nb\nc", "a\r\nb\r\nc", "a\r\nb\nc"},
		{textareaField, "a\nb", "a\r\nc\r\n", "a\nc"},
		{textareaField, "a\r\nb", "a\r\nc", "a\r\nc"},
		{textField, " a\nb", " ab", " a\nb"},
	} {
		input := formValues{url.Values{"text": {c.sent}}}
		input.restore([]field{{Name: "text", Kind: c.kind, Value: c.stored}})

		if got := input.text("text"); got != c.want {
			t.Errorf("stored %q, sent %q: got %q, want %q", c.stored, c.sent, got, c.want)
		}
	}
}

func TestErrorsNameNoFieldsOrFlags(t *testing.T) {
	fields := []field{
		{Name: "interrupt", Label: "Interrupt", Kind: checkboxField},
		{Name: "lose", Label: "Lose them", Kind: checkboxField, Aliases: []string{"lose-backups"}},
		{Name: "subject", Label: "Rate limit", Kind: numberField, Aliases: []string{"subject_rate"}},
		{Name: "roles", Label: "Roles", Kind: multiSelectField, Choices: choices(nil, "owner")},
	}
	invalid := func(name, detail string) client.Error {
		return client.Error{Fields: []wire.ProblemField{{Field: name, Detail: detail}}}
	}

	for want, apiErr := range map[string]client.Error{
		"Wait, or select “Interrupt” to accept it.": {Detail: "wait, or add --interrupt to accept it"},
		"Repeat it with “Lose them”.":               {Detail: "repeat it with --lose-backups"},
		"Run 'cryptoserve node --interrupt'.":       {Detail: "run 'cryptoserve node --interrupt'"},
		"Force it (“Lose them”).":                   {Detail: `force it (--lose-backups, or the field "lose_backups")`},
		"Rename a--b.":                              {Detail: "rename a--b"},
		"Rate limit: is too high.":                  invalid("settings.subject_rate", "is too high"),
		"Roles: select at least one.":               invalid("roles", "must not be null"),
		"Other limit: is too high.":                 invalid("other_limit", "is too high"),
	} {
		apiErr.Status = http.StatusBadRequest
		if got := new(request).formAlert(&apiErr, fields...).Lines; !slices.Contains(got, want) {
			t.Errorf("got %q, want %q", strings.Join(got, " "), want)
		}
	}
}

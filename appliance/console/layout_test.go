package console

import (
	"strings"
	"testing"
)

func TestHeaderNamesTheClusterOnlyToUsers(t *testing.T) {
	const name, mark = "keys.example.org", "Development node"
	v := visitWith(t, nil, "/")
	v.console.site.Cluster = func() string { return name }
	if got := renderedHTML(v, &page{}); !strings.Contains(got, name) || strings.Contains(got, mark) {
		t.Errorf("a user in production: want only the name: %s", got)
	}

	v.user = nil
	v.console.site.Development = true
	if got := renderedHTML(v, &page{}); strings.Contains(got, name) || !strings.Contains(got, mark) {
		t.Errorf("a visitor in development: want only the mark: %s", got)
	}
}

func TestDestructiveActionsAreInAMenu(t *testing.T) {
	p := &page{Buttons: []link{{Text: "Delete", Danger: true}, {Text: "Rotate"}}}
	got := renderedHTML(visitWith(t, nil, "/"), p)

	buttons, menu, _ := strings.Cut(got, "More actions")
	if !strings.Contains(buttons, ">Rotate<") || strings.Contains(buttons, ">Delete<") || !strings.Contains(menu, ">Delete<") {
		t.Errorf("want Rotate as a button and Delete in the menu: %s", got)
	}
}

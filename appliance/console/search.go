package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/engine/access/rbac"
)

// maxSearchResults limits the results from one list.
const maxSearchResults = 10

// searchPage finds objects of every kind by a substring of their name, and also key IDs, audit receipts, settings
// and pages.
func searchPage(v *request) (*page, error) {
	wanted := v.query("q")
	p := &page{Title: "Search", Lead: "Results for “" + wanted + "”."}
	if wanted == "" {
		p.Lead = "Enter any part of a name or a setting, a key ID or an audit receipt in the search box."
		return p, nil
	}
	p.Sections = identifierSections(v, wanted)
	for _, kind := range searchKinds(v.api) {
		if only := v.query("kind"); !v.can(kind.permission) || only != "" && only != kind.view {
			continue
		}
		found, err := kind.find(v, &kind, wanted)
		p.Sections = append(p.Sections, found...)
		if e, ok := errors.AsType[*client.Error](err); ok && e.Status != http.StatusUnauthorized {
			p.Sections = append(p.Sections, section{
				Title: kind.title, Alerts: []alert{{Level: "warn", Lines: []string{"This search failed.", sentence(e.Detail)}}},
			})
		} else if err != nil {
			return nil, err
		}
	}
	p.Sections = append(p.Sections, pageSearchSections(v, wanted)...)
	if len(p.Sections) == 0 {
		p.Sections = []section{{Table: &table{Empty: "No results."}}}
	}
	return p, nil
}

// identifierSections links to the page for a text that has the form of an audit receipt or a key ID.
func identifierSections(v *request, wanted string) []section {
	switch {
	case strings.Count(wanted, "/") == 2 && strings.HasPrefix(wanted, "node_") && v.can(rbac.SearchAudit):
		record := cell{Text: wanted, URL: pageURL("audit", "record") + "?receipt=" + url.QueryEscape(wanted)}
		return searchResults("Look up as an audit receipt", []cell{record}, 1, "")
	case strings.HasPrefix(wanted, "key_") && v.can(rbac.ListVersions):
		return searchResults("Look up as a key ID", []cell{linkCell(wanted, "versions", wanted)}, 1, "")
	default:
		return nil
	}
}

// searchResults returns a section with the matches, if there are any. If they are fewer than total, it says so and links
// to allURL. The note of a match becomes its second column.
func searchResults(title string, matches []cell, total int, allURL string) []section {
	if len(matches) == 0 {
		return nil
	}
	s := section{Title: title, Table: &table{Columns: []string{"Name", "Details"}}}
	for _, m := range matches {
		s.Table.Rows = append(s.Table.Rows, []cell{{Text: m.Text, URL: m.URL}, text(m.Note)})
	}
	if total > len(matches) {
		s.Table.Position = formatPosition(0, len(matches), total)
		s.Buttons = []link{{Text: "Show all " + plural(total, "result"), URL: allURL}}
	}
	return []section{s}
}

// filteredListURL returns the URL of a list page with its name filter set.
func filteredListURL(wanted string, path ...string) string {
	return pageURL(path...) + "?find=" + url.QueryEscape(wanted)
}

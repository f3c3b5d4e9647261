package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/engine/access/rbac"
)

// pageSearchSections finds the pages and settings that the user may open, and the pages of the manual.
func pageSearchSections(v *request, wanted string) (sections []section) {
	for _, kind := range []struct {
		title string
		all   []cell
	}{{"Pages", v.openablePages()}, {"Settings", v.openableSettings()}, {"Manual", manualPages()}} {
		var matches []cell
		for _, c := range kind.all {
			if strings.Contains(strings.ToLower(c.Text+"\n"+c.Note), strings.ToLower(wanted)) {
				matches = append(matches, c)
			}
		}
		switch v.query("kind") {
		case "":
			all := pageURL("search") + "?" + url.Values{"q": {wanted}, "kind": {kind.title}}.Encode()
			first := matches[:min(len(matches), maxSearchResults)]
			sections = append(sections, searchResults(kind.title, first, len(matches), all)...)
		case kind.title:
			return searchResults(kind.title, matches, len(matches), "")
		}
	}
	return sections
}

func (v *request) openablePages() []cell {
	pages := []cell{linkCell("Account", "account"), linkCell("API reference", "api")}
	for _, w := range views() {
		enabled := w.features == nil || slices.ContainsFunc(w.features, v.hasFeature)
		if w.group != "" && enabled && v.can(w.permission) {
			pages = append(pages, cell{Text: w.name, URL: w.url(), Note: w.group})
		}
	}
	for _, p := range procedures {
		if v.can(p.permission) {
			pages = append(pages, cell{Text: p.title, URL: procedureURL(p.path, nil), Note: p.lead})
		}
	}
	if v.can(rbac.ReadClusterSettings) {
		for _, g := range settingsform.Groups {
			pages = append(pages, cell{Text: g.Title, URL: settingsGroupURL(g), Note: "Cluster settings"})
		}
	}
	return pages
}

func (v *request) openableSettings() (settings []cell) {
	if v.can(rbac.ReadSettings) {
		for _, f := range tenantSettingFacts(new(wire.Settings)) {
			settings = append(settings, cell{Text: f.Name, URL: pageURL("settings"), Note: "Limits and approvals"})
		}
	}
	if !v.can(rbac.ReadClusterSettings) {
		return settings
	}
	for _, f := range settingsform.All() {
		to := settingURL(cmp.Or(f.List, f.Name))
		if f.List != "" && v.can(rbac.ChangeClusterSettings) {
			to = entryURL(f.List, url.Values{}) + "#f-" + f.Name
		}
		settings = append(settings, cell{Text: f.Label(), URL: to, Note: f.Key() + ": " + f.Help})
	}
	return settings
}

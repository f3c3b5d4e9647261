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

// pageSearchSections finds the pages, operations and settings that the user may open, and the pages of the manual.
func pageSearchSections(v *request, wanted string) (sections []section) {
	for _, kind := range []struct {
		title   string
		matches []cell
	}{
		{"Pages", cellsContaining(v.openablePages(), wanted)},
		{"Operations", cellsContaining(v.openableOperations(), wanted)},
		{"Settings", cellsContaining(v.openableSettings(), wanted)},
		{"Manual", searchManual(manualIndex(), wanted)},
	} {
		matches := kind.matches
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

func cellsContaining(all []cell, wanted string) []cell {
	wanted = strings.ToLower(wanted)
	return slices.DeleteFunc(all, func(c cell) bool { return !strings.Contains(strings.ToLower(c.Text+"\n"+c.Note), wanted) })
}

// pageTopics describes the pages whose names do not reveal their tasks.
var pageTopics = map[string]string{
	"nodes":        "Seal, unseal or remove a node, or download a support bundle",
	"certificates": "Create a certificate signing request (CSR), or install a TLS certificate",
	"approvals":    "Approve or reject requests under dual control",
	"holds":        "Preserve audit records beyond the retention period",
}

// searchedOperations lists the operations that need no target, optional feature or special cluster state.
var searchedOperations = []string{
	"create-context", "create-key", "create-application", "create-policy", "test-policy", "invite-user",
	"create-service-user", "create-tenant", "add-issuer", "change-settings", "create-backup", "backup-schedule",
	"set-hold", "download-evidence", "rotate-ca",
}

func (v *request) openableOperations() (operations []cell) {
	for _, name := range searchedOperations {
		if a := operationsByName[name]; v.can(a.permission) {
			operations = append(operations, cell{Text: a.label, URL: a.url(""), Note: a.title})
		}
	}
	return operations
}

func (v *request) openablePages() []cell {
	pages := []cell{linkCell("Account", "account"), linkCell("API reference", "api")}
	for _, w := range views() {
		enabled := w.features == nil || slices.ContainsFunc(w.features, v.hasFeature)
		if w.group != "" && enabled && v.can(w.permission) {
			pages = append(pages, cell{Text: w.name, URL: w.url(), Note: cmp.Or(pageTopics[w.path], w.group)})
		}
	}
	for _, p := range procedures {
		if v.can(p.permission) {
			pages = append(pages, cell{Text: p.title, URL: procedureURL(p.path, nil), Note: p.lead})
		}
	}
	if v.can(rbac.ReadClusterSettings) {
		for _, g := range settingsform.Groups {
			pages = append(pages, cell{Text: g.Title, URL: settingsGroupURL(g), Note: "Cluster settings; see " + g.Manual})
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

package console

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
)

// unsearchedViews lists the pages whose contents the search does not cover, by reason.
var unsearchedViews = map[string][]string{
	"lists no named objects": {
		"{$}", "approvals", "cluster-settings", "backups", "certificates", "master-keys", "audit", "usage", "settings", "account",
		"search", "suggestions", "monitoring", "contexts/{name}", "contexts/{name}/certificates", "procedures", "support-bundle",
	},
	"shows objects that are found as another kind or by ID": {
		"tokens", "hsm-keys", "old-keys", "inventory", "kmip-clients", "versions",
		"tenant-deletions",
	},
	"is reference material": {"roles", "algorithms", "api", "elements"},
}

func TestSearchFindsTasks(t *testing.T) {
	check := manualChecker(t, manualConsole(t))
	for query, want := range map[string]string{
		"unseal": "nodes", "support bundle": "manual/operate/operations#support-bundle", "evidence": "do/download-evidence/",
		"dual control": "approvals", "retention": "holds", "CSR": "certificates", "sso": "cluster-settings/logins",
	} {
		v := visitWith(t, nil, "/", rbac.All()...)
		if !strings.Contains(renderedHTML(v, &page{Sections: pageSearchSections(v, query)}), `"Name"><a href="/console/`+want+`"`) {
			t.Errorf("%q does not find %s", query, want)
		}
		for _, c := range searchManual(manualIndex(), query) {
			check(query, c.URL)
		}
	}
}

func TestSearchCoversEveryKind(t *testing.T) {
	all := views()
	var covered []string
	for _, paths := range unsearchedViews {
		covered = append(covered, paths...)
	}
	for _, k := range searchKinds(nil) {
		covered = append(covered, k.view)
		if !slices.ContainsFunc(all, func(v view) bool { return v.path == k.view && v.permission == k.permission }) {
			t.Errorf("%s: there is no page %s with the permission %s", k.title, k.view, k.permission)
		}
	}
	for _, v := range all {
		list := v.path
		if i := strings.LastIndexByte(list, '/'); i >= 0 {
			list = list[:i]
		}
		if !slices.Contains(covered, list) {
			t.Errorf("add %s to searchKinds or to unsearchedViews", list)
		}
	}
}

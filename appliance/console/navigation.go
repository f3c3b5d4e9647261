package console

import (
	"slices"
	"strings"

	"cryptoserve/api/wire"
)

// sidebar lists the entries of the sidebar under their headings. The views whose group is an entry are its tabs.
var sidebar = []struct {
	heading string
	entries []string
}{
	{"", []string{"Dashboard", "Approvals"}},
	{"Data protection", []string{"Contexts", "Keys", "Secrets", "Policies"}},
	{"Access", []string{"Applications", "Users", "Audit log"}},
	{"Operations", []string{"Cluster", "HSMs", "Backups", "Settings"}},
}

type menuGroup struct {
	Name  string
	Links []menuLink
}

type menuLink struct {
	Text, URL string
	Current   bool
}

// hasFeature reports whether an optional feature is enabled on this node, or the tenant still has its data.
func (v *request) hasFeature(name string) bool { return slices.Contains(v.user.Features, name) }

// navigation returns the sidebar and the tabs of a page. It omits the views that the user may not open, and those of
// disabled features unless the page belongs to one.
func (v *request) navigation(p *page) (menu []menuGroup, tabs []menuLink) {
	all := slices.DeleteFunc(views(), func(w view) bool { return w.group == "" })
	current := v.currentView(all, p)
	first, visible := map[string]string{}, map[string][]menuLink{}
	for _, w := range all {
		if first[w.group] == "" {
			first[w.group] = w.name
		}
		here := w.path == current.path
		if v.can(w.permission) && (here || w.features == nil || slices.ContainsFunc(w.features, v.hasFeature)) {
			visible[w.group] = append(visible[w.group], menuLink{Text: w.name, URL: w.url(), Current: here})
		}
	}
	for _, part := range sidebar {
		group := menuGroup{Name: part.heading}
		for _, entry := range part.entries {
			links := visible[entry]
			if len(links) == 0 {
				continue
			}
			to := menuLink{Text: entry, URL: links[0].URL, Current: entry == current.group}
			if len(links) == 1 && links[0].Text != first[entry] { // for example, Roles without Users
				to.Text = links[0].Text
			}
			group.Links = append(group.Links, to)
		}
		if len(group.Links) > 0 {
			menu = append(menu, group)
		}
	}
	if links := visible[current.group]; len(links) > 1 && current.url() == v.r.URL.Path {
		tabs = links
	}
	return menu, tabs
}

// currentView returns the view that a page belongs to, judging by its own URL, its parent or the page that its form
// returns to. It returns the zero view if there is none.
func (v *request) currentView(all []view, p *page) view {
	urls := []string{v.r.URL.Path}
	if p.Parent != nil {
		urls = append(urls, p.Parent.URL)
	}
	for _, s := range p.Sections {
		if s.Form != nil {
			urls = append(urls, s.Form.CancelURL)
		}
	}
	for _, to := range urls {
		path, _, _ := strings.Cut(to, "?")
		if i := slices.IndexFunc(all, func(w view) bool { return strings.HasPrefix(path+"/", w.url()+"/") }); i >= 0 {
			return all[i]
		}
	}
	return view{}
}

// disabledFeatureSections lists the features that the navigation omits, and how to enable each.
func disabledFeatureSections(v *request) []section {
	t := &table{Columns: []string{"Feature", "To enable it"}, Note: "A feature's pages appear once it is enabled."}
	for _, f := range []struct{ name, label, enable, url string }{
		{wire.FeatureSecrets, "Secrets and the Vault-compatible API", "Set vault.enabled to true.", settingURL("vault.enabled")},
		{wire.FeatureKMIP, "KMIP clients and objects", "Set kmip.listen to 0.0.0.0:5696.", settingURL("kmip.listen")},
		{wire.FeatureKeyStores, "Key stores with existing HSM keys", "List this tenant in hsm.stores in each node's configuration file.", ""},
	} {
		if !v.hasFeature(f.name) {
			t.Rows = append(t.Rows, []cell{text(f.label), {Text: f.enable, URL: f.url}})
		}
	}
	if len(t.Rows) == 0 {
		return nil
	}
	return []section{{Title: "Features that are disabled on this node", Table: t}}
}

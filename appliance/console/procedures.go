package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/procedure"
	"cryptoserve/engine/access/rbac"
)

const proceduresPath = basePath + "/procedures/"

// procedureInfo describes a procedure. Its permission is that of its view.
type procedureInfo struct {
	path, title, lead string
	permission        rbac.Action
}

var procedures = []procedureInfo{
	{"restart", "Rolling restart", "Restart nodes one at a time, the leader last.", rbac.ReadCluster},
	{"upgrade", "Upgrade", "Restart the nodes into the installed version, then finalize it.", rbac.ReadCluster},
	{"replace", "Replace a node", "Remove a failed node and join a new one.", rbac.ListJoins},
	{"switchover", "Planned switchover", "Move the service to the standby site. No write is lost.", rbac.ReadCluster},
	{"lost-writes", "Recover lost writes", "Restore the writes that a failover left only in a backup.", rbac.ListBackups},
	{"fips", "FIPS check", "List what would stop working in FIPS mode. The check changes nothing.", rbac.CheckFIPS},
}

var procedureOperations = []*operation{restartStep, upgradeStep, switchoverOperation}

func procedureURL(path string, parameters url.Values) string {
	return strings.TrimSuffix(proceduresPath+path+"?"+parameters.Encode(), "?")
}

// procedureURL returns the page of the procedure from which the user opened an operation, or "".
func (v *request) procedureURL() string {
	if back := safeRedirect(v.query("back")); strings.HasPrefix(back, proceduresPath) {
		return back
	}
	return ""
}

// procedureLinks links to those of the named procedures that the user may open.
func (v *request) procedureLinks(paths ...string) (links []link) {
	for _, p := range procedures {
		if slices.Contains(paths, p.path) && v.can(p.permission) {
			links = append(links, link{Text: p.title, URL: procedureURL(p.path, nil)})
		}
	}
	return links
}

func proceduresPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Procedure", "Purpose"}}
	for _, p := range procedures {
		if v.can(p.permission) {
			t.Rows = append(t.Rows, []cell{linkCell(p.title, "procedures", p.path), text(p.lead)})
		}
	}
	t.Rows = append(t.Rows, []cell{
		linkCell("Corporate certificate", "certificates"), text("Request and install a certificate from your own CA."),
	})
	return &page{
		Title: "Procedures", Lead: "Progress is read from the cluster, so any operator can resume a procedure on any node.",
		Sections: []section{{Table: t}},
	}, nil
}

// procedurePage returns the page of a procedure, without content.
func (v *request) procedurePage(path string) *page {
	info := procedures[slices.IndexFunc(procedures, func(p procedureInfo) bool { return p.path == path })]
	p := &page{Title: info.title, Lead: info.lead, ManualURL: procedureHelp(path)}
	if v.can(rbac.ReadCluster) {
		p.Parent = &link{Text: "Procedures", URL: pageURL("procedures")}
	}
	return p
}

// stepButtons returns buttons whose operations return to the page at back.
func (v *request) stepButtons(back, target string, names ...string) []link {
	links := v.buttons(target, names...)
	for i := range links {
		links[i].URL += "?back=" + url.QueryEscape(back)
		links[i].Primary = false
	}
	return links
}

// embed returns the checks and the form of an operation for a procedure's page, or nothing if the user may not run it.
func (v *request) embed(name, target string, adapt func(*formSpec)) ([]section, error) {
	a := operationsByName[name]
	if !v.can(a.permission) {
		return nil, nil
	}
	p, err := a.page(v, target, nil, nil)
	if err != nil {
		return nil, err
	}
	p.Sections[0].Title = cmp.Or(p.Sections[0].Title, "Checks")
	for _, s := range p.Sections {
		if s.Form != nil {
			s.Form.URL, s.Form.CancelURL = a.url(target), ""
			adapt(s.Form)
		}
	}
	if len(p.Sections) > 1 && p.Sections[1].Form != nil { // the checks and the form share a card
		p.Sections[0].Form = p.Sections[1].Form
		p.Sections = slices.Delete(p.Sections, 1, 2)
	}
	return p.Sections, nil
}

// submittedParameter distinguishes a submitted form without a selection from the first visit.
const submittedParameter = "submitted"

// nodeSelection returns the form that selects a procedure's nodes. It adds an error to the page if none was selected.
func (v *request) nodeSelection(p *page, nodes *field) *formSpec {
	if v.query(submittedParameter) != "" && v.query(nodes.Name) == "" {
		p.Alert = &alert{Level: "bad", Lines: []string{"Select at least one node."}}
		nodes.Invalid = true
		for i := range nodes.Choices {
			nodes.Choices[i].Selected = false
		}
	}
	return &formSpec{
		Get: true, Hidden: []field{{Name: submittedParameter, Value: "yes"}}, Fields: []field{*nodes}, Button: "Run checks",
	}
}

var stepLevels = map[procedure.State]string{
	procedure.Done: "good", procedure.Ready: "notice", procedure.Waiting: "warn", procedure.Pending: "quiet",
	procedure.Failed: "bad",
}

// unobservable is the state of a step whose completion the cluster cannot observe.
const unobservable procedure.State = "manual"

func stepRow(s procedure.Step, buttons ...link) []cell {
	state := cell{Text: string(s.State), State: cmp.Or(stepLevels[s.State], "quiet")}
	return []cell{{Text: s.Name, Note: s.Detail}, state, {Buttons: buttons}}
}

func stepsSection(title string, rows ...[]cell) section {
	return section{Title: title, Table: &table{Columns: []string{"Step", "Status", ""}, Rows: rows}}
}

func allDone(steps []procedure.Step) bool {
	return !slices.ContainsFunc(steps, func(s procedure.Step) bool { return s.State != procedure.Done })
}

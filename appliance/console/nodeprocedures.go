package console

import (
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/procedure"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func replacePage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p := v.procedurePage("replace")
	i := slices.IndexFunc(c.Members, func(m wire.ClusterMember) bool { return m.ID == v.query("node") })
	if i < 0 {
		p.Sections = []section{{Title: "Choose the node", Table: replaceChoice(&c)}}
		return p, nil
	}
	old := &c.Members[i]
	joins, err := v.api.Joins(v.ctx)
	if err != nil {
		return nil, err
	}
	invitations, err := v.api.JoinInvitations(v.ctx)
	if err != nil {
		return nil, err
	}
	r := procedure.Replace(&c, old, invitations, joins)
	back := procedureURL("replace", url.Values{"node": {old.ID}})
	row := func(s procedure.Step, names ...string) []cell {
		if s.State != procedure.Ready && s.State != procedure.Waiting {
			return stepRow(s)
		}
		return stepRow(s, v.stepButtons(back, s.ID, names...)...)
	}
	if r.Remove.State == procedure.Ready && v.can(rbac.RemoveMember) {
		checks, err := planEffects(v, "cluster.remove", old.ID)
		if err != nil {
			return nil, err
		}
		p.Sections = []section{{Title: "Checks for " + old.Name, Text: checks}}
	}
	erase := procedure.Step{
		Name: "Save the old node's audit log, then erase its disk and PKCS#11 token", State: unobservable,
		Detail: "Keep the token if another node uses it, or if it has the only copy of a key. If the HSM is out of " +
			"your control, rotate the master key and all keys.",
	}
	p.Sections = append(p.Sections, stepsSection("Steps", row(r.Remove, "remove-node"), row(r.Invite, "invite-node"),
		row(r.Join, "invite-node"), row(r.Approve, "approve-join", "deny-join"), row(r.Serve), stepRow(erase)))
	if r.Serve.State == procedure.Done {
		p.Alert = &alert{Level: "good", Lines: []string{old.Name + " has been replaced.", sentence(c.FaultTolerance)}}
	} else {
		p.LiveURL, p.Buttons = back, []link{{Text: "Refresh", URL: back}}
	}
	return p, nil
}

// replaceChoice includes the removed nodes, so that a replacement can be resumed.
func replaceChoice(c *wire.Cluster) *table {
	t := &table{Columns: []string{"Node", "Status", "Removed", ""}}
	if len(c.Members) == 1 {
		t.Empty = "The cluster's only node cannot be replaced. Add another node first."
		return t
	}

	for i := range c.Members {
		m := &c.Members[i]
		status, open := stateCell(m.Status), link{Text: "Show progress"}
		if m.Now != nil {
			status, open.Text = memberHealth(c, m), "Replace"
		}
		open.URL = procedureURL("replace", url.Values{"node": {m.ID}})
		t.Rows = append(t.Rows, []cell{text(m.Name), status, timeCell(m.RemovedAt), {Buttons: []link{open}}})
	}
	slices.SortStableFunc(t.Rows, func(a, b []cell) int { return compareNames(a[0].Text, b[0].Text) })
	return t
}

func switchoverPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p := v.procedurePage("switchover")
	nodes := field{Name: "to", Label: "Nodes that become the voters", Kind: multiSelectField}
	var to []string
	for _, m := range activeMembers(&c) {
		nodes.Choices = append(nodes.Choices, choice{Value: m.ID, Label: m.Name, Help: memberRole(m), Selected: m.Standby})
		if slices.Contains(v.r.URL.Query()["to"], m.ID) {
			to = append(to, m.ID)
		}
	}
	if len(to) == 0 {
		p.Sections = []section{{Title: "Members", Table: membersTable(&c)}}
		if len(nodes.Choices) > 1 {
			p.Sections = append(p.Sections, section{
				Text: []string{"To finish an interrupted switchover, choose the same nodes. To undo it, choose the old voters."},
				Form: v.nodeSelection(p, &nodes),
			})
		} else {
			p.Alert = &alert{Level: "notice", Lines: []string{"The cluster has no standby."}}
		}
		return p, nil
	}
	slices.SortFunc(c.Members, func(a, b wire.ClusterMember) int { return compareNames(a.Name, b.Name) })
	steps, progress := procedure.Switchover(&c, to), stepsSection("Steps")
	for _, s := range steps {
		progress.Table.Rows = append(progress.Table.Rows, stepRow(s))
	}
	p.Sections = []section{progress}
	if allDone(steps) {
		p.Alert = &alert{Level: "good", Lines: []string{"The switchover is complete."}, Next: directClients}
		return p, nil
	}
	p.Alert = &alert{Level: "notice", Lines: []string{"Keep all nodes running until the switchover is complete."}}
	if warning := procedure.SwitchoverWarning(&c, to); warning != "" {
		p.Alert = &alert{Level: "warn", Lines: append([]string{warning}, p.Alert.Lines...)}
	}
	if !slices.Contains(to, c.Node) {
		demoted := alert{Level: "warn", Lines: []string{servedBy(&c, asStandby)}, Next: "The result links to the new voters."}
		p.Sections = append(p.Sections, section{Alerts: []alert{demoted}})
	}
	form, err := v.embed("switchover", strings.Join(to, ","), func(*formSpec) {})
	p.Sections = append(p.Sections, form...)
	return p, err
}

const directClients = "Direct the service name, load balancers and clients to the new voters."

func switchoverURL(target string) string {
	return procedureURL("switchover", url.Values{"to": strings.Split(target, ",")})
}

// switchoverOperation takes the IDs of the new voters, separated by commas.
var switchoverOperation = &operation{
	name:       "switchover",
	permission: rbac.SwitchOver,
	planName:   "cluster.switchover",
	label:      "Switch over",
	title:      "Switch over",
	command:    "cryptoserve cluster switchover {} --yes",
	returnURL:  switchoverURL,
	arguments:  func(target string) []string { return strings.Split(target, ",") },
	fields: func(*request, string) ([]field, error) {
		return []field{{Name: "ignore-settings", Label: "Proceed even if settings differ", Kind: checkboxField}}, nil
	},
	run: func(v *request, target string, f formValues) (outcome, error) {
		c, err := v.api.Cluster(v.ctx) // afterward, this node may be a standby, which serves no requests
		if err != nil {
			return outcome{}, err
		}
		to, switchOver := strings.Split(target, ","), v.api.SwitchOver
		if f.checked("ignore-settings") {
			switchOver = v.api.SwitchOverIgnoringSettings
		}
		switched := done("The switchover is complete.")
		if err := switchOver(v.ctx, to); err != nil || slices.Contains(to, c.Node) {
			return switched, err
		}
		moved := section{Text: []string{"This node is now a standby, so continue on a new voter.", directClients}}
		var next string
		for _, m := range activeMembers(&c) {
			if slices.Contains(to, m.ID) && m.API != "" {
				next = "https://" + m.API + switchoverURL(target)
				moved.Facts = append(moved.Facts, fact{m.Name, cell{Text: m.API, URL: next}})
			}
		}
		return switched.showing(moved).at(next), nil
	},
}

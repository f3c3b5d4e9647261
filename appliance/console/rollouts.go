package console

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/procedure"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// The URL parameters of a rolling restart or an upgrade. They are also the target of its steps.
const (
	processParameter = "process" // NODE:PROCESS, for each process to replace
	currentParameter = "current" // the node that has acknowledged its restart
	nextParameter    = "next"    // the node that a step restarts
)

// recentRestartPeriod is how far back the page looks for an unfinished rolling restart.
const recentRestartPeriod = 24 * time.Hour

const notFinalized = "The new cluster protocol version is not finalized, so its features are not in effect and each " +
	"node can still be rolled back."

var (
	restartStep = rolloutStep("restart", rbac.RestartNode, "cryptoserve cluster restart {}", restartProgress,
		func(v *request, id string, interrupt bool) error {
			_, err := v.api.RestartNode(v.ctx, wire.RestartNodeRequest{Node: id, Interrupt: interrupt})
			return err
		})
	upgradeStep = rolloutStep("upgrade", rbac.UpgradeNode, "cryptoserve upgrade --all", upgradeProgress,
		func(v *request, id string, interrupt bool) error {
			_, err := v.api.UpgradeNode(v.ctx, wire.UpgradeNodeRequest{Node: id, Interrupt: interrupt})
			return err
		})
)

// rolloutParameters returns the parameters in a query that outlast a step, and the node that the step restarts.
func rolloutParameters(query string) (q url.Values, next string) {
	q, _ = url.ParseQuery(query) // malformed pairs are dropped
	next = q.Get(nextParameter)
	maps.DeleteFunc(q, func(name string, _ []string) bool {
		return name != processParameter && name != currentParameter && name != "interrupt"
	})
	return q, next
}

// rolloutStep returns the operation that restarts the next node. It does nothing unless that node is still the next,
// so neither a repeated form nor a second operator restarts a node twice.
func rolloutStep(
	path string, action rbac.Action, command string, progress func(*wire.Cluster, url.Values) procedure.Rollout,
	restart func(v *request, id string, interrupt bool) error,
) *operation {
	retry := func(why string) (outcome, error) {
		return outcome{preview: &alert{Level: "warn", Lines: []string{sentence(why)}}}, nil
	}
	return &operation{
		name:       "rolling-" + path,
		permission: action,
		planName:   string(action),
		label:      "Continue",
		title:      "Restart the next node",
		command:    command,
		arguments:  rolloutNodes,
		returnURL: func(target string) string {
			q, _ := rolloutParameters(target)
			return procedureURL(path, q)
		},
		review: func(v *request, target string) ([]section, string, error) {
			q, next := rolloutParameters(target)
			plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: string(action), Target: next})
			checks := section{Title: "Checks for " + plan.Name, Text: plan.Effects}

			if c, _ := v.api.Cluster(v.ctx); next != "" && c.Node == next {
				checks.Alerts = []alert{*servingNodeAlert(&c, untilRestarted, procedureURL(path, q))}
			}
			return []section{checks}, plan.Plan, err
		},
		fields: func(v *request, target string) ([]field, error) {
			q, _ := rolloutParameters(target)
			fields, err := interruptField(v, target)
			fields[0].Value = q.Get("interrupt")
			return fields, err
		},
		run: func(v *request, target string, f formValues) (outcome, error) {
			q, next := rolloutParameters(target)
			c, err := v.api.Cluster(v.ctx)
			if err == nil {
				if step := progress(&c, q).First(procedure.Ready); step == nil || step.ID != next {
					return retry("the procedure has moved on, so no node was restarted")
				}
				err = restart(v, next, f.checked("interrupt"))
			}
			if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusServiceUnavailable {
				return retry(e.Detail)
			}
			q.Set(currentParameter, next)
			q.Set("interrupt", checkboxValue(f.checked("interrupt")))
			return done("%s is restarting.", memberName(&c, next)).at(procedureURL(path, q)), err
		},
	}
}

// rolloutNodes returns the IDs of all nodes in a step's target.
func rolloutNodes(target string) (ids []string) {
	q, _ := rolloutParameters(target)
	for _, pair := range q[processParameter] {
		id, _, _ := strings.Cut(pair, ":")
		ids = append(ids, id)
	}
	return ids
}

func rolloutTargets(c *wire.Cluster, q url.Values) (targets []procedure.Target) {
	members := procedure.Members(c)
	for _, pair := range q[processParameter] {
		id, process, _ := strings.Cut(pair, ":")
		if m := members[id]; m != nil { // the procedure continues without a removed node
			targets = append(targets, procedure.Target{ID: id, Name: m.Name, Process: process})
		}
	}
	return targets
}

func restartProgress(c *wire.Cluster, q url.Values) procedure.Rollout {
	r := procedure.Restart{Targets: rolloutTargets(c, q), Current: q.Get(currentParameter)}
	return r.Progress(c)
}

func upgradeProgress(c *wire.Cluster, q url.Values) procedure.Rollout {
	u := procedure.Upgrade{Restarted: slices.Clone(q[currentParameter])}
	members := procedure.Members(c)
	for _, t := range rolloutTargets(c, q) { // the response to a restart may have been lost
		if now := members[t.ID].Process; now != nil && now.ID != t.Process {
			u.Restarted = append(u.Restarted, t.ID)
		}
	}
	return u.Progress(c)
}

// showRollout adds the progress of a rollout to its page, and the form of the next step if there is one.
func (v *request) showRollout(p *page, path, step string, q url.Values, progress procedure.Rollout) error {
	nodes := stepsSection("Progress")
	nodes.Table.Columns[0] = "Node"
	byName := func(a, b procedure.Step) int { return compareNames(a.Name, b.Name) }
	for _, s := range slices.SortedFunc(slices.Values(progress.Steps), byName) {
		nodes.Table.Rows = append(nodes.Table.Rows, stepRow(s))
	}
	p.Sections = append(p.Sections, nodes)
	if progress.Blocker != "" || !allDone(progress.Steps) {
		p.LiveURL = procedureURL(path, q)
		p.Buttons = []link{{Text: "Refresh", URL: p.LiveURL}}
	}
	if progress.Blocker != "" {
		p.Alert = &alert{Level: "warn", Lines: []string{"Waiting: " + progress.Blocker + "."}}
		return nil
	}
	if failed := progress.First(procedure.Failed); failed != nil {
		p.Alert = &alert{
			Level: "bad", Lines: []string{failed.Name + " " + failed.Detail + "."}, Next: "Check the log on its host.",
			Buttons: []link{{Text: "Start over", URL: procedureURL(path, nil)}},
		}
	}
	next := progress.First(procedure.Ready)
	if next == nil {
		return nil
	}
	target := q.Encode() + "&" + nextParameter + "=" + url.QueryEscape(next.ID)
	form, err := v.embed(step, target, func(f *formSpec) {
		f.Step = true
		if !q.Has(currentParameter) {
			f.Button = "Start " + path
		}
	})
	p.Sections = append(p.Sections, form...)
	return err
}

func restartPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p := v.procedurePage("restart")
	q, _ := rolloutParameters(v.r.URL.RawQuery)
	if chosen := v.r.URL.Query()["node"]; len(chosen) > 0 {
		r, blocker, err := procedure.SelectRestart(&c, chosen)
		if err != nil {
			blocker = err.Error()
		}
		if blocker != "" {
			p.Alert = &alert{Level: "bad", Lines: []string{blocker + "."}}
		}
		for _, t := range r.Targets {
			q.Add(processParameter, t.ID+":"+t.Process)
		}
	}
	progress := restartProgress(&c, q)
	if len(progress.Steps) == 0 {
		p.Sections = restartChoice(v, p, &c)
		return p, nil
	}
	if allDone(progress.Steps) {
		p.Alert = &alert{Level: "good", Lines: []string{"The rolling restart is complete."}}
	}
	return p, v.showRollout(p, "restart", "rolling-restart", q, progress)
}

// restartChoice asks which nodes to restart, and offers to finish the latest rolling restart.
func restartChoice(v *request, p *page, c *wire.Cluster) []section {
	ctx, cancel := context.WithTimeout(v.ctx, optionalCallTimeout)
	defer cancel()
	found, err := v.api.SearchAudit(ctx, wire.AuditQuery{
		Action: string(rbac.RestartNode), Result: "success", From: time.Now().Add(-recentRestartPeriod).Format(time.RFC3339),
	})
	restarted := procedure.LatestRestarts(found.Records)
	t := &table{Columns: []string{"Node", "Role", "Recently restarted"}}
	if err != nil || len(found.Missing)+len(found.Warnings) > 0 {
		t.Note = "Not every audit log could be searched, so restarts may be missing."
	}
	nodes, chosen := field{Name: "node", Label: "Nodes to restart", Kind: multiSelectField}, v.r.URL.Query()["node"]
	rest := url.Values{}
	var names []string
	byName := func(a, b *wire.ClusterMember) int { return compareNames(a.Name, b.Name) }
	for _, m := range slices.SortedFunc(maps.Values(procedure.Members(c)), byName) {
		usual := m.Now.Reachable || !m.Standby
		t.Rows = append(t.Rows, []cell{
			{Text: m.Name, Note: m.Now.Reason}, text(memberRole(m)), preciseTimeCell(restarted[m.ID]),
		})
		selected := slices.Contains(chosen, m.ID) || len(chosen) == 0 && usual
		nodes.Choices = append(nodes.Choices, choice{Value: m.ID, Label: m.Name, Selected: selected})
		if usual && procedure.MissedRestart(m, restarted) {
			rest.Add("node", m.ID)
			names = append(names, m.Name)
		}
	}
	status := section{Title: "Nodes", Table: t}
	if len(names) > 0 {
		status.Alerts = []alert{{
			Level: "notice", Lines: []string{"The latest restart did not include " + strings.Join(names, ", ") + "."},
			Buttons: []link{{Text: "Continue with the remaining nodes", URL: procedureURL("restart", rest)}},
		}}
	}
	return []section{status, {Form: v.nodeSelection(p, &nodes)}}
}

// installStep returns the progress of installing a new package on the hosts.
func installStep(c *wire.Cluster) procedure.Step {
	step := procedure.Step{
		Name: "Install the new package on every host", State: unobservable,
		Detail: "Read the changelog first, and keep the previous package. Then reload this page.",
	}
	installed, begun := map[string]bool{}, c.Upgrade != ""
	for _, m := range activeMembers(c) {
		if m.Installed == "" {
			return step
		}
		installed[m.Installed] = true
		begun = begun || m.Installed != m.Program
	}
	switch versions := strings.Join(slices.Sorted(maps.Keys(installed)), ", "); {
	case len(installed) > 1:
		step.State, step.Detail = procedure.Waiting, "The hosts have different versions: "+versions+"."
	case len(installed) == 1 && begun:
		step.State, step.Detail = procedure.Done, "Every host has version "+versions+"."
	}
	return step
}

func upgradePage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	p, back := v.procedurePage("upgrade"), procedureURL("upgrade", nil)
	q, _ := rolloutParameters(v.r.URL.RawQuery)
	progress := upgradeProgress(&c, q)
	if next := progress.First(procedure.Ready); next != nil {
		now := procedure.Members(&c)[next.ID].Process
		if now != nil && !slices.Contains(q[processParameter], next.ID+":"+now.ID) {
			q.Add(processParameter, next.ID+":"+now.ID)
		}
	}
	backup := procedure.Step{Name: "Create and rehearse a backup", State: unobservable, Detail: c.UpgradeWarning}
	install := installStep(&c)
	p.Sections = []section{stepsSection("Preparation",
		stepRow(backup, v.stepButtons(back, "", "create-backup")...), stepRow(install))}
	if err := v.showRollout(p, "upgrade", "rolling-upgrade", q, progress); err != nil {
		return nil, err
	}
	finalize := stepRow(procedure.Step{Name: "Finalize the upgrade", State: procedure.Pending})
	switch idle := progress.First(procedure.Ready) == nil; {
	case c.Upgrade != "" && canFinalize(&c) && idle && progress.Blocker == "":
		finalize = stepRow(procedure.Step{Name: "Finalize the upgrade", State: procedure.Ready, Detail: notFinalized},
			v.stepButtons(back, "", "finalise")...)
	case c.Upgrade != "" && allDone(progress.Steps): // a node records its protocol version some time after its start
		finalize = stepRow(procedure.Step{Name: "Finalize the upgrade", State: procedure.Waiting, Detail: c.Upgrade})
		p.LiveURL, p.Buttons = back, []link{{Text: "Refresh", URL: back}}
	case allDone(progress.Steps) && install.State != procedure.Waiting:
		finalize = stepRow(procedure.Step{Name: "Finalize the upgrade", State: procedure.Done})
		if p.Alert == nil && v.notice() == nil {
			p.Alert = &alert{Level: "good", Lines: []string{"Every node runs its installed version."}}
		}
	case c.Upgrade == "" && !q.Has(currentParameter) && noKnownUpgrade(&c):
		finalize = stepRow(procedure.Step{Name: "Finalize the upgrade", State: procedure.Done})
	}
	compare := procedure.Step{Name: "Compare the nodes' state", State: unobservable}
	p.Sections = append(p.Sections,
		stepsSection("Afterward", finalize, stepRow(compare, v.stepButtons(back, "", "compare-nodes")...)))
	return p, nil
}

// noKnownUpgrade reports whether each member that reports an installed version runs it. A sealed node reports none.
func noKnownUpgrade(c *wire.Cluster) bool {
	return !slices.ContainsFunc(c.Members, func(m wire.ClusterMember) bool {
		return m.Now != nil && m.Installed != "" && m.Installed != m.Program
	})
}

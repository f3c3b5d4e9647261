package console

import (
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func policiesPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Policy", "Enabled", "On violation", "Contexts", "Description"},
		Empty: "No policies found. A policy is a rule that operations must satisfy, such as a minimum algorithm " +
			"strength for payment data.",
	}
	err := fillTable(v, t, v.api.AllPolicies, func(p *wire.Policy) []cell {
		return []cell{linkCell(p.Name, "policies", p.Name), boolCell(p.Enabled), text(formatEnforcement(p.Enforcement)), policyContextsCell(v, p.Contexts), text(p.Description)}
	})
	p := &page{Title: "Policies", Buttons: v.buttons("", "create-policy", "test-policy"), Sections: []section{{Filter: v.nameFilter("policies"), Table: t}}}
	if err != nil || !v.can(rbac.CreatePolicy) || t.NextURL != "" || v.query("after") != "" {
		return p, err
	}
	defaults, err := defaultPoliciesSection(v)
	p.Sections = append(p.Sections, defaults)
	return p, err
}

func policyContextsCell(v *request, names []string) cell {
	c := listCell(names, "all")
	for _, name := range names {
		c.Items = append(c.Items, v.contextLink(name))
	}
	return c
}

func formatEnforcement(e string) string {
	return map[string]string{"enforce": "deny", "warn": "allow and warn", "none": "allow and audit"}[e]
}

func policyPage(v *request) (*page, error) {
	p, err := v.api.Policy(v.ctx, v.pathValue("name"))
	if err != nil {
		return nil, err
	}
	return &page{
		Title: p.Name, Parent: &link{Text: "Policies", URL: pageURL("policies")}, Lead: p.Description, Buttons: v.buttons(p.Name, "change-policy", "test-policy", "delete-policy"),
		Sections: []section{
			{Facts: []fact{
				{"Enabled", boolCell(p.Enabled)}, {"On violation", text(formatEnforcement(p.Enforcement))}, {"Violation message", text(p.Message)},
				{"Contexts", policyContextsCell(v, p.Contexts)}, {"Operations", listCell(p.Operations, "all")}, {"Updated", timeCell(p.UpdatedAt)},
			}},
			{Title: "Rule", Code: &code{Label: "CEL expression; the operation complies if it evaluates to true", Text: p.Expression}},
		},
	}, nil
}

// savedPolicy shows the server's warnings about a policy, if any, before it returns to the policy's page.
func savedPolicy(p *wire.Policy, verb string) outcome {
	effect := "It applies on all nodes. On violation: " + formatEnforcement(p.Enforcement)
	if !p.Enabled {
		effect = "It is disabled, so it has no effect"
	}

	out := done("The policy %s was %s. %s.", p.Name, verb, effect).at(policyURL(p.Name))
	for _, warning := range p.Warnings {
		out.sections = append(out.sections, section{Alerts: []alert{{Level: "warn", Lines: []string{sentence(warning)}}}})
	}
	return out
}

// unconfirmedDenials returns a warning if the submitted policy would have denied recent requests, unless the user has
// already seen it for the same rule and scope.
func unconfirmedDenials(v *request, name string, f formValues) *alert {
	spec := policySpec(f)
	draft := digest([]any{spec.Expression, spec.Contexts, spec.Operations})
	if f.Get(overrideField) == draft {
		return nil
	}

	warning := v.api.PolicyWarning(v.ctx, name, spec)
	if warning == "" {
		return nil
	}
	return &alert{
		Level: "warn", Lines: []string{sentence(warning), "The policy has not been saved."}, Override: draft,
		Next: "Correct the expression, choose “" + formatEnforcement("warn") + "” to try it first, or save it anyway.",
	}
}

func policyFields(v *request, p *wire.Policy) []field {
	return []field{
		{Name: "description", Label: "Description", Kind: textField, Value: p.Description},
		{Name: "expression", Label: "CEL expression", Kind: textareaField, Required: true, Value: p.Expression, Help: "The operation complies if the " +
			"expression is true. Example: algorithm.security_bits >= 256"},
		{Name: "enforcement", Label: "On violation", Kind: selectField, Choices: []choice{
			{Value: "warn", Label: formatEnforcement("warn"), Selected: p.Enforcement == "warn"},
			{Value: "enforce", Label: formatEnforcement("enforce"), Selected: p.Enforcement == "enforce"},
			{Value: "none", Label: formatEnforcement("none"), Selected: p.Enforcement == "none"},
		}},
		{Name: "message", Label: "Violation message for callers", Kind: textField, Value: p.Message},
		v.pickers(field{Name: "contexts", Label: "Contexts", Value: strings.Join(p.Contexts, ", "), Help: "Leave empty for all contexts."}, pickContext),
		v.pickers(field{Name: "operations", Label: "Operations", Value: strings.Join(p.Operations, ", "), Help: "Comma-separated actions, such " +
			"as crypto.encrypt. Use protect for all actions that encrypt or sign, and process for all that " +
			"decrypt or verify. Leave empty for all operations."}, pickPolicyScope),
		{Name: "enabled", Label: "Enabled", Kind: checkboxField, Value: checkboxValue(p.Enabled)},
	}
}

func policySpec(f formValues) wire.PolicySpec {
	enabled := f.checked("enabled")
	return wire.PolicySpec{
		Description: f.text("description"), Expression: f.text("expression"), Message: f.text("message"), Enforcement: f.text("enforcement"),
		Contexts: f.names("contexts"), Operations: f.names("operations"), Enabled: &enabled,
	}
}

func policyURL(name string) string { return pageURL("policies", name) }

func policiesURL(string) string { return pageURL("policies") }

var policyOperations = []*operation{
	{
		name:       "create-policy",
		permission: rbac.CreatePolicy,
		label:      "Create policy",
		title:      "Create policy",
		returnURL:  policiesURL,
		command:    "cryptoserve policy create NAME --expression CEL",
		fields: func(v *request, from string) ([]field, error) {
			begin, err := defaultPolicy(v, from)
			return append([]field{{Name: "name", Label: "Name", Kind: textField, Required: true, Value: begin.Name}}, policyFields(v, begin)...), err
		},
		run: createPolicy,
	},
	{
		name:       "change-policy",
		permission: rbac.ChangePolicy,
		label:      "Edit",
		title:      "Edit policy {}",
		button:     "Save",
		returnURL:  policyURL,
		command:    "cryptoserve policy change {}",
		fields: func(v *request, name string) ([]field, error) {
			p, err := editedPolicy(v, name)
			return policyFields(v, &p), err
		},
		run: changePolicy,
	},
	{
		name:       "delete-policy",
		permission: rbac.DeletePolicy,
		label:      "Delete",
		title:      "Delete policy {}",
		planName:   "policy.delete",
		returnURL:  policiesURL,
		command:    "cryptoserve policy delete {} --yes",
		run: func(v *request, name string, _ formValues) (outcome, error) {
			return done("The policy %s was deleted.", name), v.api.DeletePolicy(v.ctx, name)
		},
	},
	{
		name:       "test-policy",
		permission: rbac.TestPolicy,
		label:      "Test",
		title:      "Test an operation against the policies",
		button:     "Run test",
		returnURL:  policiesURL,
		command:    "cryptoserve policy test --context NAME --operation ACTION --bytes SIZE",
		fields:     policyTestFields,
		run:        testPolicy,
	},
	{
		name:       "replay-policy",
		permission: rbac.ReplayPolicy,
		label:      "Replay past requests",
		after:      "test-policy",
		title:      "Replay past requests against a policy",
		button:     "Run replay",
		returnURL:  policiesURL,
		command:    "cryptoserve policy replay FILE --since PERIOD",
		fields:     replayFields,
		run:        replayPolicy,
	},
}

func createPolicy(v *request, _ string, f formValues) (outcome, error) {
	if why := unconfirmedDenials(v, f.text("name"), f); why != nil {
		return outcome{preview: why}, nil
	}

	p, err := v.api.CreatePolicy(v.ctx, wire.CreatePolicyRequest{Name: f.text("name"), PolicySpec: policySpec(f)})
	return savedPolicy(&p, "created"), err
}

func changePolicy(v *request, name string, f formValues) (outcome, error) {
	stored, err := editedPolicy(v, name)
	if err != nil {
		return outcome{}, err
	}

	spec := policySpec(f)
	if keepsPolicy(&spec, &stored) {
		return notDone("The policy %s was not changed.", name), nil
	}

	if why := unconfirmedDenials(v, name, f); why != nil {
		return outcome{preview: why}, nil
	}

	spec.Revision = stored.Revision
	p, err := v.api.ChangePolicy(v.ctx, name, spec)
	return savedPolicy(&p, "saved"), err
}

// keepsPolicy reports whether saving spec would change nothing.
func keepsPolicy(spec *wire.PolicySpec, p *wire.Policy) bool {
	sameRule := spec.Expression == p.Expression && spec.Enforcement == p.Enforcement && *spec.Enabled == p.Enabled
	sameScope := slices.Equal(spec.Contexts, p.Contexts) && slices.Equal(spec.Operations, p.Operations)
	sameTexts := spec.Description == p.Description && spec.Message == p.Message
	return sameRule && sameScope && sameTexts
}

// policyTestFields covers every input of a rule. The context and the application supply their attributes.
func policyTestFields(v *request, _ string) ([]field, error) {
	algorithms, err := v.api.Algorithms(v.ctx)
	options := []choice{{Label: "The context's algorithm"}}
	for _, a := range algorithms {
		options = append(options, choice{Value: a.Name, Label: a.Name})
	}

	return []field{
		v.picker(field{Name: "context", Label: "Context", Required: true}, pickContext),
		v.picker(field{Name: "operation", Label: "Operation", Required: true, Value: "crypto.encrypt"}, pickKeyAction),
		v.picker(field{Name: "application", Label: "Application", Help: "If empty, grants are not checked."}, pickApplication),
		{Name: "algorithm", Label: "Algorithm", Kind: selectField, Choices: options},
		{Name: "bytes", Label: "Data size (bytes)", Kind: numberField, Required: true, Value: "1024"},
		{
			Name: "time", Label: "Time", Kind: textField, LocalDate: true,
			Help: "A date, or a time such as 2026-12-24T18:00:00+01:00. Leave empty for the current time.",
		},
		{Name: "expression", Label: "Additional CEL expression to test (not saved)", Kind: textareaField},
	}, err
}

func replayFields(v *request, name string) ([]field, error) {
	var p wire.Policy
	var err error
	if name != "" {
		p, err = v.api.Policy(v.ctx, name)
	}

	return []field{
		{Name: "expression", Label: "CEL expression", Kind: textareaField, Required: true, Value: p.Expression, Help: "Changes made here are not saved."},
		v.pickers(field{Name: "contexts", Label: "Contexts", Value: strings.Join(p.Contexts, ", "), Help: "Leave empty for all contexts."}, pickContext),
		v.pickers(field{Name: "operations", Label: "Operations", Value: strings.Join(p.Operations, ", "), Help: "Comma-separated. Leave empty for all operations."}, pickPolicyScope),
		{Name: "days", Label: "Period to replay (days)", Kind: numberField, Value: "7"},
	}, err
}

// replayPolicy evaluates a policy against past requests, newest first. It makes a single API call, so it omits older
// requests if that call reaches its time limit.
func replayPolicy(v *request, name string, f formValues) (outcome, error) {
	days, err := f.number("days")
	if err == nil && (days < 1 || days > 3650) {
		err = &fieldError{"days", "must be between 1 and 3650"}
	}
	if err != nil {
		return outcome{}, err
	}
	r, err := v.api.ReplayPolicy(v.ctx, wire.PolicyReplayRequest{
		Name: name, Expression: f.text("expression"), Contexts: f.names("contexts"), Operations: f.names("operations"),
		From: time.Now().AddDate(0, 0, -days).UTC().Format(time.RFC3339),
	})
	if err != nil {
		return outcome{}, err
	}
	t := &table{Columns: []string{"Subject", "Action", "Context", "Requests", "First", "Last", "Evaluation error"}, Empty: "No request would have been denied."}
	calls := 0
	for _, u := range r.Unmet {
		calls += u.Calls
		who := subjectCell(v, map[string]string{u.Subject: u.Name}, u.Subject)
		t.Rows = append(t.Rows, []cell{who, text(u.Action), v.contextLink(u.Context), countCell(u.Calls), timeCell(u.First), timeCell(u.Last), text(u.Error)})
	}
	verdict := alert{Level: "good", Lines: []string{"The policy would have denied none of " + plural(r.Judged, "request") + "."}}
	if r.Judged == 0 {
		verdict = alert{Level: "notice", Lines: []string{"No requests were evaluated, so the replay does not show the effect of the policy."}}
	}
	if calls > 0 {
		verdict = alert{Level: "warn", Lines: []string{"The policy would have denied " + formatNumber(calls) + " of " + plural(r.Judged, "request") + "."}}
	}
	if r.RefusedAlready > 0 {
		verdict.Lines = append(verdict.Lines, "Existing policies already deny "+plural(r.RefusedAlready, "other request")+".")
	}
	for _, l := range r.Lacking {
		verdict.Lines = append(verdict.Lines, plural(l.Calls, "additional request")+" could not be evaluated because the input "+l.Input+" is no longer available.")
	}
	alerts := append([]alert{verdict}, missingLogAlerts(v, r.Missing)...)
	if r.Next != "" {
		alerts = append(alerts, alert{Level: "notice", Lines: []string{"The replay timed out after reaching requests from " + timeCell(r.SearchedTo).Text + ". Use the CLI to replay older requests."}})
	}
	return notDone("Policy replay result (dry run)").showing(section{Alerts: alerts, Table: t}), nil
}

func testPolicy(v *request, _ string, f formValues) (outcome, error) {
	application, err := pickedApplication(v, f, "application")
	if err != nil {
		return outcome{}, err
	}
	size, err := f.number("bytes")
	if err != nil {
		return outcome{}, err
	}

	r, err := v.api.TestPolicy(v.ctx, wire.PolicyTestRequest{
		Context: f.text("context"), Operation: f.text("operation"), Application: application, Algorithm: f.text("algorithm"),
		Expression: f.text("expression"), Bytes: size, Time: timeParameter(f.text("time")),
	})
	if err != nil {
		return outcome{}, err
	}
	verdict := alert{Level: "good", Lines: []string{"The operation would be allowed and would use " + r.Algorithm + "."}}
	if !r.Allowed {
		verdict = alert{Level: "bad", Lines: []string{"The operation would be denied. " + sentence(r.Reason)}}
	}
	verdict.Lines = append(verdict.Lines, "The test used a data size of "+plural(size, "byte")+".")

	t := &table{Columns: []string{"Policy", "Satisfied", "On violation", "Evaluation error"}, Empty: "No policy applies to this operation."}
	for _, d := range r.Decisions {
		t.Rows = append(t.Rows, []cell{text(d.Policy), boolCell(d.Met), text(formatEnforcement(d.Enforcement)), text(d.Error)})
	}
	return notDone("Policy test result (dry run)").showing(section{Alerts: []alert{verdict}, Table: t}), nil
}

// defaultPoliciesSection lists the built-in policy templates.
func defaultPoliciesSection(v *request) (section, error) {
	defaults, err := v.api.PolicyDefaults(v.ctx)
	t := &table{Columns: []string{"Policy", "Description", ""}}
	for i := range defaults {
		d := &defaults[i]
		t.Rows = append(t.Rows, []cell{text(d.Name), text(d.Description), {Buttons: v.buttons(d.Name, "create-policy")}})
	}
	return section{Title: "Templates", Text: []string{"A template has no effect until you create a policy from it."}, Table: t}, err
}

// defaultPolicy returns the initial form values for a new policy: the named template, or an empty policy.
func defaultPolicy(v *request, name string) (*wire.Policy, error) {
	none := &wire.Policy{Enforcement: "warn", Enabled: true}
	if name == "" {
		return none, nil
	}
	defaults, err := v.api.PolicyDefaults(v.ctx)
	for i := range defaults {
		if strings.EqualFold(defaults[i].Name, name) {
			return &defaults[i], nil
		}
	}
	return none, err
}
